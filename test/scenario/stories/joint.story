# Two of three voters are replaced at once, one of them stays as a learner: the leader enters the joint configuration, and when
# both majorities have it leaves it by itself (thesis 4.3). The new majority counts too: without m4 and m5 nothing is committed.
> cluster 3 learners 2
> quiet
> boot all
> elect m1
> run 20
> loud
> change m1 voters m1,m4,m5 outgoing m1,m2,m3 learners m3
> run 8
[21] m2 < append-entries m1 term=1 after 1@1: 2@1 (voters m1 m4 m5, outgoing m1 m2 m3, learners m3); commit=1
[21] m3 < append-entries m1 term=1 after 1@1: 2@1 (voters m1 m4 m5, outgoing m1 m2 m3, learners m3); commit=1
[21] m3 applies 1@1
[21] m4 < append-entries m1 term=1 after 1@1: 2@1 (voters m1 m4 m5, outgoing m1 m2 m3, learners m3); commit=1
[21] m4 applies 1@1
[21] m5 < append-entries m1 term=1 after 1@1: 2@1 (voters m1 m4 m5, outgoing m1 m2 m3, learners m3); commit=1
[21] m5 applies 1@1
[23] m1 < append-entries-response m2 term=1 has 2
[23] m1 < append-entries-response m3 term=1 has 2
[23] m1 < append-entries-response m4 term=1 has 2
[23] m1     commit=2
[23] m1     joint configuration committed -> leaves it
[23] m1 applies 2@1 (voters m1 m4 m5, outgoing m1 m2 m3, learners m3)
[23] m1 < append-entries-response m5 term=1 has 2
[24] m2 < append-entries m1 term=1 after 2@1: nothing; commit=2
[24] m2 applies 2@1 (voters m1 m4 m5, outgoing m1 m2 m3, learners m3)
[24] m3 < append-entries m1 term=1 after 2@1: nothing; commit=2
[24] m3 applies 2@1 (voters m1 m4 m5, outgoing m1 m2 m3, learners m3)
[24] m4 < append-entries m1 term=1 after 2@1: nothing; commit=2
[24] m4 applies 2@1 (voters m1 m4 m5, outgoing m1 m2 m3, learners m3)
[24] m5 < append-entries m1 term=1 after 2@1: nothing; commit=2
[24] m5 applies 2@1 (voters m1 m4 m5, outgoing m1 m2 m3, learners m3)
[24] m3 < append-entries m1 term=1 after 2@1: 3@1 (voters m1 m4 m5, learners m3); commit=2
[24] m4 < append-entries m1 term=1 after 2@1: 3@1 (voters m1 m4 m5, learners m3); commit=2
[24] m5 < append-entries m1 term=1 after 2@1: 3@1 (voters m1 m4 m5, learners m3); commit=2
[26] m1 < append-entries-response m3 term=1 has 3
[26] m1 < append-entries-response m4 term=1 has 3
[26] m1     commit=3
[26] m1 applies 3@1 (voters m1 m4 m5, learners m3)
[26] m1 < append-entries-response m5 term=1 has 3
[27] m3 < append-entries m1 term=1 after 3@1: nothing; commit=3
[27] m3 applies 3@1 (voters m1 m4 m5, learners m3)
[27] m4 < append-entries m1 term=1 after 3@1: nothing; commit=3
[27] m4 applies 3@1 (voters m1 m4 m5, learners m3)
[27] m5 < append-entries m1 term=1 after 3@1: nothing; commit=3
[27] m5 applies 3@1 (voters m1 m4 m5, learners m3)

# The one that is out does not hear of it any more, and harms nobody; the new learner gets the log and has no vote.
> quiet
> cut m4 m5
> loud
> propose m1 not-without-the-new-majority
> run 4
> show
[29] m3 < append-entries m1 term=1 after 3@1: 4@1 not-without-the-new-majority; commit=3
[31] m1 < append-entries-response m3 term=1 has 4
m1 leader term=1 commit=3 log 0@0 | 1@1 2@1 3@1 4@1
m2 follower term=1 commit=2 log 0@0 | 1@1 2@1
m3 follower term=1 commit=3 log 0@0 | 1@1 2@1 3@1 4@1
m4 follower term=1 commit=3 log 0@0 | 1@1 2@1 3@1
m5 follower term=1 commit=3 log 0@0 | 1@1 2@1 3@1

# The leader dies while the configuration is joint. Its successor, elected by both majorities, finds the way out.
> cluster 3 learners 2
> quiet
> boot all
> elect m1
> run 20
> cut m1>m4 m1>m5
> change m1 voters m1,m4,m5 outgoing m1,m2,m3
> run 10
> loud
> show
> crash m1
> heal
> elect m2
> run 30
> show
m1 leader term=1 commit=1 log 0@0 | 1@1 2@1
m2 follower term=1 commit=1 log 0@0 | 1@1 2@1
m3 follower term=1 commit=1 log 0@0 | 1@1 2@1
m4 follower term=1 commit=0 log 0@0 | 1@1
m5 follower term=1 commit=0 log 0@0 | 1@1
[62] m2     leader silent -> pre-candidate for term=2
[62] m2 is pre-candidate, term=1, leader=nobody
[63] m4 < pre-vote m2 term=2 last=2@1
[63] m4     log 1@1 -> would grant
[63] m5 < pre-vote m2 term=2 last=2@1
[63] m5     log 1@1 -> would grant
[63] m3 < pre-vote m2 term=2 last=2@1
[63] m3     log 2@1 -> would grant
[64] m2 < pre-vote-response m4 term=2 granted
[64] m2 < pre-vote-response m5 term=2 granted
[64] m2 < pre-vote-response m3 term=2 granted
[64] m2     candidate in term=2
[64] m2 is candidate, term=2, leader=nobody
[66] m4 < request-vote m2 term=2 last=2@1
[66] m4     log 1@1 -> grant
[66] m4 is follower, term=2, leader=nobody
[66] m5 < request-vote m2 term=2 last=2@1
[66] m5     log 1@1 -> grant
[66] m5 is follower, term=2, leader=nobody
[66] m3 < request-vote m2 term=2 last=2@1
[66] m3     log 2@1 -> grant
[66] m3 is follower, term=2, leader=nobody
[68] m2 < request-vote-response m4 term=2 granted
[68] m2 < request-vote-response m5 term=2 granted
[68] m2 < request-vote-response m3 term=2 granted
[68] m2     elected in term=2
[68] m2     leader is m2
[68] m2 is leader, term=2, leader=m2
[69] m4 < append-entries m2 term=2 after 2@1: 3@2; commit=1
[69] m4     leader is m2
[69] m4     no 2@1 here -> refuse, hint 1@1
[69] m4 is follower, term=2, leader=m2
[69] m5 < append-entries m2 term=2 after 2@1: 3@2; commit=1
[69] m5     leader is m2
[69] m5     no 2@1 here -> refuse, hint 1@1
[69] m5 is follower, term=2, leader=m2
[69] m3 < append-entries m2 term=2 after 2@1: 3@2; commit=1
[69] m3     leader is m2
[69] m3 is follower, term=2, leader=m2
[70] m2 < append-entries-response m4 term=2 refuses 2, hint 1@1
[70] m2     m4 is probed at 1
[70] m2 < append-entries-response m5 term=2 refuses 2, hint 1@1
[70] m2     m5 is probed at 1
[71] m4 < append-entries m2 term=2 after 1@1: 2@1 (voters m1 m4 m5, outgoing m1 m2 m3), 3@2; commit=1
[71] m4 applies 1@1
[71] m5 < append-entries m2 term=2 after 1@1: 2@1 (voters m1 m4 m5, outgoing m1 m2 m3), 3@2; commit=1
[71] m5 applies 1@1
[71] m2 < append-entries-response m3 term=2 has 3
[73] m2 < append-entries-response m4 term=2 has 3
[73] m2 < append-entries-response m5 term=2 has 3
[73] m2     commit=3
[73] m2     joint configuration committed -> leaves it
[73] m2 applies 2@1 (voters m1 m4 m5, outgoing m1 m2 m3), 3@2
[74] m4 < append-entries m2 term=2 after 3@2: nothing; commit=3
[74] m4 applies 2@1 (voters m1 m4 m5, outgoing m1 m2 m3), 3@2
[74] m5 < append-entries m2 term=2 after 3@2: nothing; commit=3
[74] m5 applies 2@1 (voters m1 m4 m5, outgoing m1 m2 m3), 3@2
[74] m3 < append-entries m2 term=2 after 3@2: nothing; commit=3
[74] m3 applies 2@1 (voters m1 m4 m5, outgoing m1 m2 m3), 3@2
[74] m4 < append-entries m2 term=2 after 3@2: 4@2 (voters m1 m4 m5); commit=3
[74] m5 < append-entries m2 term=2 after 3@2: 4@2 (voters m1 m4 m5); commit=3
[76] m2 < append-entries-response m4 term=2 has 4
[76] m2 < append-entries-response m5 term=2 has 4
[76] m2     commit=4
[76] m2     removed by a committed configuration -> step down
[76] m2 applies 4@2 (voters m1 m4 m5)
[76] m2 is follower, term=2, leader=nobody
[77] m4 < append-entries m2 term=2 after 4@2: nothing; commit=4
[77] m4 applies 4@2 (voters m1 m4 m5)
[77] m5 < append-entries m2 term=2 after 4@2: nothing; commit=4
[77] m5 applies 4@2 (voters m1 m4 m5)
[77] m4 < timeout-now m2 term=2
[77] m4     candidate in term=3
[77] m4 is candidate, term=3, leader=nobody
[79] m5 < request-vote m4 term=3 last=4@2 transfer
[79] m5     log 4@2 -> grant
[79] m5 is follower, term=3, leader=nobody
[81] m4 < request-vote-response m5 term=3 granted
[81] m4     elected in term=3
[81] m4     leader is m4
[81] m4 is leader, term=3, leader=m4
[82] m5 < append-entries m4 term=3 after 4@2: 5@3; commit=4
[82] m5     leader is m4
[82] m5 is follower, term=3, leader=m4
[84] m4 < append-entries-response m5 term=3 has 5
[84] m4     commit=5
[84] m4 applies 5@3
[85] m5 < append-entries m4 term=3 after 5@3: nothing; commit=5
[85] m5 applies 5@3
m1 down
m2 follower term=2 commit=4 log 0@0 | 1@1 2@1 3@2 4@2
m3 follower term=2 commit=3 log 0@0 | 1@1 2@1 3@2
m4 leader term=3 commit=5 log 0@0 | 1@1 2@1 3@2 4@2 5@3
m5 follower term=3 commit=5 log 0@0 | 1@1 2@1 3@2 4@2 5@3
