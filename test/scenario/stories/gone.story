# The leader's process dies and both followers notice at once: the first of them campaigns within a heartbeat, the other one
# has its turn later, so that the vote does not split.
> cluster 3
> quiet
> boot all
> elect m1
> run 50
> loud
> crash m1
> gone m2 m1
> gone m3 m1
> run 120
[50] m2     m1 is gone
[50] m2 is follower, term=1, leader=nobody
[50] m3     m1 is gone
[50] m3 is follower, term=1, leader=nobody
[128.8311466225423] m2     leader silent -> pre-candidate for term=2
[128.8311466225423] m2 is pre-candidate, term=1, leader=nobody
[129.8311466225423] m3 < pre-vote m2 term=2 last=1@1
[129.8311466225423] m3     log 1@1 -> would grant
[130.8311466225423] m2 < pre-vote-response m3 term=2 granted
[130.8311466225423] m2     candidate in term=2
[130.8311466225423] m2 is candidate, term=2, leader=nobody
[132.8311466225423] m3 < request-vote m2 term=2 last=1@1
[132.8311466225423] m3     log 1@1 -> grant
[132.8311466225423] m3 is follower, term=2, leader=nobody
[134.8311466225423] m2 < request-vote-response m3 term=2 granted
[134.8311466225423] m2     elected in term=2
[134.8311466225423] m2     leader is m2
[134.8311466225423] m2 is leader, term=2, leader=m2
[135.8311466225423] m3 < append-entries m2 term=2 after 1@1: 2@2; commit=1
[135.8311466225423] m3     leader is m2
[135.8311466225423] m3 applies 1@1
[135.8311466225423] m3 is follower, term=2, leader=m2
[137.8311466225423] m2 < append-entries-response m3 term=2 has 2
[137.8311466225423] m2     commit=2
[137.8311466225423] m2 applies 2@2
[138.8311466225423] m3 < append-entries m2 term=2 after 2@2: nothing; commit=2
[138.8311466225423] m3 applies 2@2

# Only one notices. The other still hears its leader as far as it knows, so nothing happens until the ordinary timeout.
> cluster 3
> quiet
> boot all
> elect m1
> run 50
> loud
> crash m1
> gone m2 m1
> run 900
> show
[220] m2     m1 is gone
[220] m2 is follower, term=1, leader=nobody
[298.8311466225423] m2     leader silent -> pre-candidate for term=2
[298.8311466225423] m2 is pre-candidate, term=1, leader=nobody
[299.8311466225423] m3 < pre-vote m2 term=2 last=1@1
[299.8311466225423] m3     leader heard lately -> ignored
m1 down
m2 pre-candidate term=1 commit=1 log 0@0 | 1@1
m3 follower term=1 commit=0 log 0@0 | 1@1

# It was wrong: the leader lives. Its next heartbeat is believed.
> cluster 3
> quiet
> boot all
> elect m1
> run 50
> cut m2>m3
> loud
> gone m2 m1
> run 120
> show
[1170] m2     m1 is gone
[1170] m2 is follower, term=1, leader=nobody
[1227] m2 < heartbeat m1 term=1 commit=1 round=0
[1227] m2     leader is m1
[1227] m2 is follower, term=1, leader=m1
[1227] m3 < heartbeat m1 term=1 commit=1 round=0
[1227] m3 applies 1@1
[1228] m1 < heartbeat-response m2 term=1 round=0
[1228] m1 < heartbeat-response m3 term=1 round=0
m1 leader term=1 commit=1 log 0@0 | 1@1
m2 follower term=1 commit=1 log 0@0 | 1@1
m3 follower term=1 commit=1 log 0@0 | 1@1
