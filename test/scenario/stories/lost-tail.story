# m3's disk loses entries that m3 had acknowledged (docs/internals/format-wal.md, "Undetectable loss of the last write"), while the same leader goes on.
# m3 does not believe the heartbeat that says they are committed there; the leader asks, believes, and sends them again.
> cluster 3
> quiet
> boot all
> elect m1
> run 50
> propose m1 a
> run 20
> propose m1 b
> run 20
> crash m3
> lose m3 2
> boot m3
> loud
> run 100
> show
[107] m2 < heartbeat m1 term=1 commit=3 round=0
[107] m3 < heartbeat m1 term=1 commit=3 round=0
[107] m3     leader is m1
[107] m3     not known to share 3 -> refuse
[107] m3 is follower, term=1, leader=m1
[108] m1 < heartbeat-response m2 term=1 round=0
[108] m1 < heartbeat-response m3 term=1 round=0
[108] m1 < append-entries-response m3 term=1 refuses 3, hint 1@1
[108] m1     m3 is probed at 3
[109] m3 < append-entries m1 term=1 after 3@1: nothing; commit=3
[109] m3     no 3@1 here -> refuse, hint 1@1
[110] m1 < append-entries-response m3 term=1 refuses 3, hint 1@1
[110] m1     m3 is probed at 1
[111] m3 < append-entries m1 term=1 after 1@1: 2@1 a, 3@1 b; commit=3
[112] m3 applies 2@1 a, 3@1 b
[113] m1 < append-entries-response m3 term=1 has 3
m1 leader term=1 commit=3 log 0@0 | 1@1 2@1 3@1
m2 follower term=1 commit=3 log 0@0 | 1@1 2@1 3@1
m3 follower term=1 commit=3 log 0@0 | 1@1 2@1 3@1

# The next proposal finds m3 whole.
> propose m1 c
> run 20
> show
[191] m2 < append-entries m1 term=1 after 3@1: 4@1 c; commit=3
[191] m3 < append-entries m1 term=1 after 3@1: 4@1 c; commit=3
[193] m1 < append-entries-response m2 term=1 has 4
[193] m1     commit=4
[193] m1 applies 4@1 c
[193] m1 < append-entries-response m3 term=1 has 4
[194] m2 < append-entries m1 term=1 after 4@1: nothing; commit=4
[194] m2 applies 4@1 c
[194] m3 < append-entries m1 term=1 after 4@1: nothing; commit=4
[194] m3 applies 4@1 c
[207] m2 < heartbeat m1 term=1 commit=4 round=0
[207] m3 < heartbeat m1 term=1 commit=4 round=0
[208] m1 < heartbeat-response m2 term=1 round=0
[208] m1 < heartbeat-response m3 term=1 round=0
m1 leader term=1 commit=4 log 0@0 | 1@1 2@1 3@1 4@1
m2 follower term=1 commit=4 log 0@0 | 1@1 2@1 3@1 4@1
m3 follower term=1 commit=4 log 0@0 | 1@1 2@1 3@1 4@1
