------------------------------ MODULE Stopped ------------------------------
(* Migration of a STOPPED replica: machine record, path fence, Raft process with supervisor,
   agent attempts in small steps (current one and zombies), operator, second migration.
   F = {} is the rules in force; every string in F is a deviation from them. *)
EXTENDS Integers, FiniteSets
CONSTANTS F, N, MaxA, MaxZ, MaxMig, NZ

TOMB == -1
NONE == 0
Inst == 1..N
Sub  == 1..2                        \* two of the instance's directories (log, raft_meta): exchanged one after the other
P(i) == IF i % 2 = 1 THEN 1 ELSE 2  \* odd instances (A, A', A'') live at path 1, even ones (B, B2) at path 2
Has(x) == x \in F
Slots == 0..NZ                      \* attempt 0 is the newest; 1..NZ are zombies

VARIABLES rec,    \* durable binding record
          at,     \* what lies at each path, per directory: instance, TOMB (a file), NONE
          st,     \* life of an instance: none part staged sealed torn gone
          c,      \* content: number of acknowledged mutations (entries, votes) held
          acked,  \* number of acknowledged mutations
          pr,     \* two processes (1 = normal, 2 = a second one beside an orphan)
          cfg,    \* the path that the process configuration names
          att, wish, zn, mig, bad
vars == <<rec, at, st, c, acked, pr, cfg, att, wish, zn, mig, bad>>

NoA == [op |-> "none", pc |-> 0, src |-> 0, dst |-> 0, sup |-> FALSE, old |-> FALSE, v |-> -1]
NoP == [run |-> FALSE, path |-> 0, fd |-> FALSE, inst |-> 0, mem |-> -1, orph |-> FALSE]

Fwd == {"stop","fence","stop2","look","imp","seal","val","redig","swap","repoint","admit","start","soak"}
Hooks == {"stop","stop2","bstop","bstop2","repoint","rrepoint","start"}

(* order of steps *)
Nxt(ph) ==
  CASE ph = "stop"    -> IF Has("fencelate") THEN "imp" ELSE "fence"
    [] ph = "fence"   -> IF Has("nostop2") THEN "look" ELSE "stop2"
    [] ph = "stop2"   -> "look"
    [] ph = "look"    -> IF Has("fencelate") THEN "seal" ELSE "imp"
    [] ph = "imp"     -> IF Has("fencelate") THEN "fence" ELSE "seal"
    [] ph = "seal"    -> "val"
    [] ph = "val"     -> IF Has("noredigest") THEN "swap" ELSE "redig"
    [] ph = "redig"   -> IF Has("swaplate") THEN "repoint" ELSE "swap"
    [] ph = "swap"    -> IF Has("swaplate") THEN "start" ELSE IF Has("admitfirst") THEN "admit" ELSE "repoint"
    [] ph = "repoint" -> IF Has("admitfirst") THEN "start" ELSE "admit"
    [] ph = "admit"   -> IF Has("swaplate") THEN "swap" ELSE IF Has("admitfirst") THEN "repoint" ELSE "start"
    [] ph = "start"   -> IF rec.dir = "back" THEN "idle" ELSE "soak"
    [] ph = "bstop"   -> IF Has("nobfence") THEN "bdig" ELSE "bfence"
    [] ph = "bfence"  -> "bstop2"
    [] ph = "bstop2"  -> "blook"
    [] ph = "blook"   -> "bdig"
    [] ph = "bdig"    -> IF Has("unfencefirst") THEN "rrepoint" ELSE "bswap"
    [] ph = "bswap"   -> "wipe"
    [] ph = "wipe"    -> IF rec.prim = rec.src /\ Has("unfencefirst") /\ at[P(rec.src)][2] = rec.src THEN "idle"
                         ELSE IF Has("norepointback") THEN "unfence" ELSE "rrepoint"
    [] ph = "rrepoint"-> "unfence"
    [] ph = "unfence" -> IF rec.prim = rec.dst THEN "bswap" ELSE "idle"
    [] OTHER -> "idle"

Fresh(p) == CHOOSE i \in Inst : P(i) = p /\ st[i] = "none" /\ \A j \in 1..(i-1) : ~(P(j) = p /\ st[j] = "none")

Init ==
  /\ rec = [prim |-> 1, src |-> 1, dst |-> 0, ph |-> "idle", dir |-> "fwd", proof |-> -1]
  /\ at = [p \in 1..2 |-> [k \in Sub |-> IF p = 1 THEN 1 ELSE NONE]]
  /\ st = [i \in Inst |-> IF i = 1 THEN "sealed" ELSE "none"]
  /\ c = [i \in Inst |-> 0] /\ acked = 0 /\ cfg = 1
  /\ pr = [s \in 1..2 |-> IF s = 1 THEN [run |-> TRUE, path |-> 1, fd |-> FALSE, inst |-> 1, mem |-> 0, orph |-> FALSE] ELSE NoP]
  /\ att = [s \in Slots |-> NoA] /\ wish = FALSE /\ zn = 0 /\ mig = 0 /\ bad = ""

Running == \E s \in 1..2 : pr[s].run
LockFree == ~Has("onelock") \/ ~Running

---------------------------------------------------------------------------
(* the process and its supervisor *)
StartEffect(s) ==
  LET x == at[cfg][1]  y == at[cfg][2] IN
  /\ x # TOMB /\ y # TOMB
  /\ Has("aware") => rec.prim = x
  /\ \E f \in BOOLEAN :
       pr' = [pr EXCEPT ![s] = [run |-> TRUE, path |-> cfg, fd |-> f /\ x # NONE, inst |-> x,
                                mem |-> IF x = NONE THEN -1 ELSE c[x], orph |-> FALSE]]
  /\ bad' = IF x = NONE \/ y = NONE THEN "opens an empty path"
            ELSE IF x # y THEN "opens a mixture"
            ELSE IF st[x] # "sealed" THEN "opens an incomplete instance"
            ELSE IF c[x] # acked THEN "opens an instance that lacks acknowledged state" ELSE bad

FreeProc == IF ~pr[1].run THEN {1} ELSE IF pr[1].orph /\ ~pr[2].run /\ cfg # pr[1].path THEN {2} ELSE {}

SupStart == /\ \E s \in FreeProc : StartEffect(s)
            /\ UNCHANGED <<rec, at, st, c, acked, cfg, att, wish, zn, mig>>

Append(s) ==
  /\ pr[s].run /\ acked < MaxA
  /\ LET p == pr[s]
         x == IF p.fd THEN p.inst ELSE at[p.path][1]
         y == IF p.fd THEN p.inst ELSE at[p.path][2] IN
     /\ x \in Inst /\ y \in Inst
     /\ c' = [c EXCEPT ![x] = acked + 1]
     /\ acked' = acked + 1
     /\ pr' = [pr EXCEPT ![s].fd = TRUE, ![s].inst = x, ![s].mem = acked + 1]
     /\ bad' = IF c[x] # acked THEN "acknowledges on an instance that lacks acknowledged state"
               ELSE IF p.mem # acked THEN "acknowledges from stale memory" ELSE bad
  /\ UNCHANGED <<rec, at, st, cfg, att, wish, zn, mig>>

StopEffect ==
  \/ pr' = [s \in 1..2 |-> NoP]
  \/ /\ Has("stoplie") /\ pr[1].run /\ pr[1].fd
     /\ pr' = [pr EXCEPT ![1].orph = TRUE, ![2] = NoP]

---------------------------------------------------------------------------
(* operator and workflow *)
NewMig ==
  /\ rec.ph = "idle" /\ mig < MaxMig /\ att[0] = NoA
  /\ LET q == IF P(rec.prim) = 1 THEN 2 ELSE 1 IN
     rec' = [rec EXCEPT !.src = rec.prim, !.dst = Fresh(q), !.ph = "stop", !.dir = "fwd", !.proof = -1]
  /\ mig' = mig + 1 /\ wish' = FALSE
  /\ att' = [s \in Slots |-> IF att[s] # NoA /\ ~Has("nolease") THEN [att[s] EXCEPT !.sup = TRUE] ELSE att[s]]
  /\ UNCHANGED <<at, st, c, acked, pr, cfg, zn, bad>>

Wish == /\ ~wish /\ rec.dir = "fwd" /\ rec.ph \in Fwd /\ wish' = TRUE
        /\ UNCHANGED <<rec, at, st, c, acked, pr, cfg, att, zn, mig, bad>>

CanRoll == rec.dir = "fwd" /\ rec.ph \in Fwd
HookZombie == \E s \in 1..NZ : att[s].op \in Hooks /\ att[s].pc = 2

Launch ==
  /\ att[0] = NoA /\ rec.ph # "idle"
  /\ LET op == IF wish /\ CanRoll THEN "rb" ELSE IF rec.ph = "soak" THEN "final" ELSE rec.ph IN
     /\ (op \in Hooks /\ ~Has("nohookguard")) => ~HookZombie
     /\ att' = [att EXCEPT ![0] = [NoA EXCEPT !.op = op, !.src = rec.src, !.dst = rec.dst]]
  /\ UNCHANGED <<rec, at, st, c, acked, pr, cfg, wish, zn, mig, bad>>

(* time-out, terminate + adopt: the attempt goes on as a zombie; or it dies *)
Lose ==
  /\ att[0] # NoA /\ zn < MaxZ
  /\ zn' = zn + 1
  /\ \/ att' = [att EXCEPT ![0] = NoA]
     \/ \E s \in 1..NZ : /\ att[s] = NoA
                         /\ att' = [att EXCEPT ![0] = NoA, ![s] = [att[0] EXCEPT !.old = TRUE]]
  /\ UNCHANGED <<rec, at, st, c, acked, pr, cfg, wish, mig, bad>>

Die == \E s \in 1..NZ : att[s] # NoA /\ att' = [att EXCEPT ![s] = NoA]
                        /\ UNCHANGED <<rec, at, st, c, acked, pr, cfg, wish, zn, mig, bad>>

---------------------------------------------------------------------------
(* an attempt's small steps *)
Matches(a) == IF a.op = "rb" THEN CanRoll /\ rec.src = a.src /\ rec.dst = a.dst
              ELSE IF a.op = "final" THEN rec.ph \in {"soak","final"} /\ rec.src = a.src /\ rec.dst = a.dst
              ELSE rec.ph = a.op /\ rec.src = a.src /\ rec.dst = a.dst

Raise(s, f) == IF s # 0 THEN f ELSE
  [t \in Slots |-> IF t # 0 /\ f[t] # NoA /\ ~(Has("nolease") /\ f[t].old) THEN [f[t] EXCEPT !.sup = TRUE] ELSE f[t]]

Begin(s) ==
  LET a == att[s] IN
  /\ a.op # "none" /\ a.pc = 0 /\ LockFree
  /\ att' = IF a.sup \/ ~Matches(a) THEN [att EXCEPT ![s] = NoA]
            ELSE IF Has("tokdone") THEN [att EXCEPT ![s].pc = 1]
            ELSE Raise(s, [att EXCEPT ![s].pc = 1])
  /\ UNCHANGED <<rec, at, st, c, acked, pr, cfg, wish, zn, mig, bad>>

Bump(s)  == att' = [att EXCEPT ![s].pc = @ + 1]
Kill(s)  == att' = [att EXCEPT ![s] = NoA]
Superseded(s) == Kill(s) /\ UNCHANGED <<rec, at, st, c, acked, pr, cfg, wish, zn, mig, bad>>

(* record write: compare-and-set on the revision, and the token, under the lock *)
Write(s, r) ==
  LET a == att[s] IN
  /\ LockFree
  /\ IF (~a.sup \/ Has("starttok")) /\ Matches(a)
     THEN rec' = r /\ att' = (IF Has("tokdone") THEN Raise(s, [att EXCEPT ![s] = NoA]) ELSE [att EXCEPT ![s] = NoA])
     ELSE UNCHANGED rec /\ Kill(s)
Advance(s) == Write(s, [rec EXCEPT !.ph = Nxt(rec.ph)])

U == UNCHANGED <<wish, zn, mig, bad>>
Ok(a, fault) == ~a.sup \/ Has(fault) \/ Has("starttok")

Hook(s) ==   \* launched after a check; its child acts later, unchecked
  LET a == att[s] IN
  /\ a.op \in Hooks
  /\ \/ a.pc = 1 /\ (IF a.sup THEN Superseded(s) ELSE Bump(s) /\ UNCHANGED <<rec, at, st, c, acked, pr, cfg, wish, zn, mig, bad>>)
     \/ /\ a.pc = 2 /\ Bump(s) /\ UNCHANGED <<rec, at, st, c, acked, wish, zn, mig>>
        /\ CASE a.op \in {"stop","stop2","bstop","bstop2"} -> StopEffect /\ UNCHANGED <<cfg, bad>>
             [] a.op = "repoint"  -> cfg' = P(a.dst) /\ UNCHANGED <<pr, bad>>
             [] a.op = "rrepoint" -> cfg' = P(a.src) /\ UNCHANGED <<pr, bad>>
             [] a.op = "start" -> /\ UNCHANGED cfg
                                  /\ \/ \E q \in FreeProc : StartEffect(q)
                                     \/ ~(\E q \in FreeProc : at[cfg][1] # TOMB /\ at[cfg][2] # TOMB) /\ UNCHANGED <<pr, bad>>
                                     \/ Has("aware") /\ UNCHANGED <<pr, bad>>
     \/ a.pc = 3 /\ Advance(s) /\ UNCHANGED <<at, st, c, acked, pr, cfg>> /\ U

FenceX(i, k) ==
  LET x == at[P(i)][k] IN
  IF x = i THEN TOMB ELSE IF Has("blind") /\ x = TOMB THEN i ELSE x
UnfX(i, k) ==
  LET x == at[P(i)][k] IN
  IF st[i] # "sealed" THEN x
  ELSE IF x = TOMB \/ (x = NONE /\ Has("noreserve")) THEN i ELSE IF Has("blind") THEN (IF x = i THEN TOMB ELSE i) ELSE x

Exch(s, i, up) ==   \* one directory at pc 1, the other at pc 2, record at pc 3
  LET a == att[s] IN
  \/ /\ a.pc \in {1,2} /\ LockFree
     /\ IF ~Ok(a, "fencetok") THEN Superseded(s)
        ELSE /\ at' = [q \in 1..2 |-> [k \in Sub |->
                  IF q = P(i) /\ k = a.pc /\ ~(Has("nofence") /\ a.op = "fence")
                  THEN (IF up THEN UnfX(i, k) ELSE FenceX(i, k))
                  ELSE IF a.op = "fence" /\ q = P(a.dst) /\ at[q][k] = NONE /\ ~Has("noreserve") THEN TOMB  \* reserve the destination
                  ELSE at[q][k]]]
             /\ Bump(s) /\ UNCHANGED <<rec, st, c, acked, pr, cfg>> /\ U
  \/ a.pc = 3 /\ Advance(s) /\ UNCHANGED <<at, st, c, acked, pr, cfg>> /\ U

Fence(s)   == att[s].op = "fence"   /\ Exch(s, att[s].src, FALSE)
BFence(s)  == att[s].op = "bfence"  /\ Exch(s, att[s].dst, FALSE)
Unfence(s) == att[s].op = "unfence" /\ Exch(s, att[s].src, TRUE)
Admit(s)   == att[s].op = "admit"   /\ Exch(s, att[s].dst, TRUE)

Abort == [rec EXCEPT !.ph = IF rec.dir = "fwd" THEN "wipe" ELSE "imp"]

Look(s) ==
  LET a == att[s]
      i == IF a.op = "look" THEN a.src ELSE a.dst
      found == \E q \in 1..2 : pr[q].run /\ pr[q].fd /\ pr[q].inst = i
      again == IF a.op = "blook" THEN "bstop2" ELSE IF Has("nostop2") THEN (IF rec.dir = "fwd" THEN "wipe" ELSE "stop") ELSE "stop2" IN
  /\ a.op \in {"look","blook"} /\ a.pc = 1
  /\ \/ Write(s, [rec EXCEPT !.ph = IF found /\ ~Has("nolook") THEN again ELSE Nxt(rec.ph)])
     \/ found /\ Has("lookmiss") /\ Write(s, [rec EXCEPT !.ph = Nxt(rec.ph)])
  /\ UNCHANGED <<at, st, c, acked, pr, cfg>> /\ U

Staging(p) == {i \in Inst : P(i) = p /\ st[i] \in {"part","staged"}}
OnPath(p)  == {i \in Inst : P(i) = p /\ st[i] \in {"part","staged","sealed"}}

Imp(s) ==
  LET a == att[s] IN
  /\ a.op = "imp"
  /\ \/ /\ a.pc = 1 /\ UNCHANGED <<rec, at, c, acked, pr, cfg>> /\ U     \* export reads the source, first half is written
        /\ IF a.sup THEN Kill(s) /\ UNCHANGED st
           ELSE att' = [att EXCEPT ![s].pc = 2, ![s].v = c[a.src]] /\ st' = [st EXCEPT ![a.dst] = "part"]
     \/ /\ a.pc = 2 /\ UNCHANGED <<rec, at, acked, pr, cfg>> /\ U        \* second half
        /\ IF a.sup /\ ~Has("sharedstaging") THEN Kill(s) /\ UNCHANGED <<st, c>>
           ELSE /\ Bump(s)
                /\ LET T == {i \in OnPath(P(a.dst)) : i = a.dst \/ a.sup} IN
                   /\ c' = [i \in Inst |-> IF i \in T THEN a.v ELSE c[i]]
                   /\ st' = [i \in Inst |-> IF i \in T THEN (IF a.sup \/ st[i] = "sealed" THEN "torn" ELSE "staged") ELSE st[i]]
     \/ a.pc = 3 /\ Advance(s) /\ UNCHANGED <<at, st, c, acked, pr, cfg>> /\ U

Seal(s) ==   \* publish: verify the trailer, then one atomic step
  LET a == att[s] IN
  /\ a.op = "seal"
  /\ \/ /\ a.pc = 1 /\ UNCHANGED <<st, at, c, acked, pr, cfg>> /\ U
        /\ IF st[a.dst] \in {"staged","sealed"} THEN Bump(s) /\ UNCHANGED rec ELSE Write(s, Abort)
     \/ /\ a.pc = 2 /\ LockFree
        /\ IF ~Ok(a, "nopubtok") THEN Superseded(s)
           ELSE /\ LET T == {i \in Staging(P(a.dst)) : i = a.dst \/ a.sup} IN
                   /\ st' = [i \in Inst |-> IF i \in T THEN (IF st[i] = "staged" THEN "sealed" ELSE "torn") ELSE st[i]]
                   /\ at' = IF Has("Bopen") THEN [q \in 1..2 |-> [k \in Sub |->
                              IF q = P(a.dst) /\ T # {} /\ ~(\E j \in Inst : at[q][k] = j) THEN (CHOOSE i \in T : TRUE) ELSE at[q][k]]] ELSE at
                /\ Bump(s) /\ UNCHANGED <<rec, c, acked, pr, cfg>> /\ U
     \/ a.pc = 3 /\ Advance(s) /\ UNCHANGED <<at, st, c, acked, pr, cfg>> /\ U

Check(s) ==
  LET a == att[s] IN
  /\ a.op \in {"val","redig","bdig"} /\ a.pc = 1
  /\ UNCHANGED <<at, c, acked, pr, cfg>> /\ U
  /\ CASE a.op = "val" -> /\ UNCHANGED st
                          /\ Write(s, IF st[a.dst] = "sealed" /\ (c[a.dst] = c[a.src] \/ Has("valexport"))
                                      THEN [rec EXCEPT !.ph = Nxt("val"), !.proof = c[a.dst]] ELSE Abort)
       [] a.op = "redig" -> /\ UNCHANGED st
                            /\ Write(s, IF c[a.src] = rec.proof THEN [rec EXCEPT !.ph = Nxt("redig")] ELSE Abort)
       [] a.op = "bdig" ->
            IF c[a.dst] = rec.proof \/ Has("rollA")
            THEN UNCHANGED st /\ Write(s, [rec EXCEPT !.ph = Nxt("bdig")])
            ELSE UNCHANGED st /\ Write(s, [rec EXCEPT !.src = a.dst, !.dst = Fresh(P(a.src)), !.dir = "back", !.proof = -1,
                                     !.ph = IF Has("nobfence") THEN "stop" ELSE "imp"])

Swap(s) ==
  LET a == att[s] IN
  /\ a.op \in {"swap","bswap"} /\ a.pc = 1
  /\ Write(s, [rec EXCEPT !.prim = IF a.op = "swap" THEN a.dst ELSE a.src, !.ph = Nxt(a.op)])
  /\ UNCHANGED <<at, st, c, acked, pr, cfg>> /\ U

Rb(s) ==
  LET a == att[s] IN
  /\ a.op = "rb" /\ a.pc = 1
  /\ Write(s, [rec EXCEPT !.ph = IF rec.prim = rec.src THEN "wipe" ELSE "bstop"])
  /\ UNCHANGED <<at, st, c, acked, pr, cfg>> /\ U

Wipe(s) ==   \* discard B: rename to a unique trash name, under the lock
  LET a == att[s]
      T == {i \in Inst : i = a.dst \/ (a.sup /\ i \in OnPath(P(a.dst)))} IN
  /\ a.op = "wipe"
  /\ \/ /\ a.pc = 1 /\ LockFree
        /\ IF ~Ok(a, "nodeltok") THEN Superseded(s)
           ELSE /\ st' = [i \in Inst |-> IF i \in T THEN "gone" ELSE st[i]]
                /\ at' = [q \in 1..2 |-> [k \in Sub |-> IF Has("wipenone") /\ q = P(a.dst) THEN NONE
                              ELSE IF at[q][k] \in T THEN TOMB ELSE at[q][k]]]
                /\ Bump(s) /\ UNCHANGED <<rec, c, acked, pr, cfg>> /\ U
     \/ a.pc = 2 /\ Advance(s) /\ UNCHANGED <<at, st, c, acked, pr, cfg>> /\ U

Final(s) ==
  LET a == att[s] IN
  /\ a.op = "final"
  /\ \/ /\ a.pc = 1 /\ LockFree /\ UNCHANGED <<at, st, c, acked, pr, cfg>> /\ U
        /\ IF (~a.sup \/ Has("starttok")) /\ Matches(a)
           THEN rec' = [rec EXCEPT !.ph = "final"] /\ Bump(s) ELSE UNCHANGED rec /\ Kill(s)
     \/ /\ a.pc = 2 /\ LockFree
        /\ IF ~Ok(a, "nodeltok") THEN Superseded(s)
           ELSE st' = [st EXCEPT ![a.src] = "gone"] /\ Bump(s) /\ UNCHANGED <<rec, at, c, acked, pr, cfg>> /\ U
     \/ a.pc = 3 /\ Write(s, [rec EXCEPT !.ph = "idle"]) /\ UNCHANGED <<at, st, c, acked, pr, cfg>> /\ U

Step(s) == \/ Begin(s) \/ Hook(s) \/ Fence(s) \/ BFence(s) \/ Unfence(s) \/ Admit(s) \/ Look(s) \/ Imp(s)
           \/ Seal(s) \/ Check(s) \/ Swap(s) \/ Rb(s) \/ Wipe(s) \/ Final(s)

Next == SupStart \/ (\E s \in 1..2 : Append(s)) \/ NewMig \/ Wish \/ Launch \/ Lose \/ Die \/ \E s \in Slots : Step(s)

Live0 == \A s \in Slots : WF_vars(Step(s))
Spec == Init /\ [][Next]_vars /\ Live0 /\ WF_vars(Launch)

---------------------------------------------------------------------------
(* properties *)
NotBad == bad = ""
Whole(i) == \A k \in Sub : at[P(i)][k] = i
Opens(p) == at[p][1] \in Inst /\ at[p][2] \in Inst
\* what opens is the record's primary, always
OpenIsPrimary == \A p \in 1..2 : Opens(p) => (at[p][1] = rec.prim /\ at[p][2] = rec.prim)
\* the record's primary holds everything acknowledged, and is whole
PrimaryWhole == st[rec.prim] = "sealed" /\ c[rec.prim] = acked
\* from fence to admission, or to the unfence of a rollback, nothing opens at the old path
FenceHolds == rec.ph \in {"stop2","look","imp","seal","val","redig","swap","repoint","admit","start","soak"}
                /\ ~(Has("fencelate")) => ~Opens(P(rec.src))
\* an ended run: the primary lies, whole, at its path
EndOK == rec.ph = "idle" => Whole(rec.prim)
\* a validated destination stays as validated until it is admitted
ProofHolds == rec.ph \in {"redig","swap","repoint"} => st[rec.dst] = "sealed" /\ c[rec.dst] = rec.proof
\* liveness: ends, and the configuration names what opens
Ends == <>[](rec.ph = "idle" /\ Whole(rec.prim) /\ cfg = P(rec.prim))
EndsIdle == <>[](rec.ph = "idle")
\* the source's bytes change only through the process
SourceByRaft == [][\A i \in Inst : (st[i] = "sealed" /\ c'[i] # c[i]) => (acked' = acked + 1 \/ st'[i] = "gone")]_vars
NoPartial == \A p \in 1..2 : Opens(p) => st[at[p][1]] = "sealed" /\ st[at[p][2]] = "sealed"
Trap1 == ~(rec.prim \in {3,5})
Trap2 == ~(rec.prim = 4)
Trap3 == ~(mig = 2 /\ rec.dir = "back" /\ rec.prim # rec.src)
Trap4 == ~(\E s \in 1..NZ : att[s].sup /\ att[s].op = "repoint" /\ att[s].pc = 3)
Trap5 == ~(rec.ph = "unfence" /\ rec.dst = 2 /\ acked > 0 /\ c[2] = acked /\ at[2][1] = TOMB)
Trap6 == ~(rec.ph = "bdig" /\ c[rec.dst] = rec.proof /\ pr[1].run = FALSE)
=============================================================================
