------------------------------ MODULE DualLive ------------------------------
(* One live replica: storage host(s), two stores A and B, a client (Raft library), the binding record,
   the watermark, crashes of process and machine. Models the guarantees LOG/DUAL/EQ-5/CUT-2..5.
   Entry identity = (index, term); the payload is a function of it (Raft log matching).
   RULES: the set of rules in force; a run with one removed is a seeded fault. *)
EXTENDS Integers, Sequences, FiniteSets, TLC
CONSTANTS Hosts, MaxIdx, ETerms, MTerms, Votes, W, Kinds, MaxOps, MaxCrash, MaxGen, MaxEv, Events, RULES

VARIABLES dur, q,          \* per store: durable state; written but not yet synced mutations
          recd, recv,      \* binding record: durable / visible
          stamp,           \* per store: generation stamp
          wd, wv,          \* watermark: durable / visible
          lock, hs,        \* operating-system lock; per host state
          ep,              \* current epoch
          acked, pend,     \* ghost: state acknowledged to the client; operations it has sent and no answer to
          todo, conn, ch,  \* operations to replay; connected?; to which host
          nops, ncr, nev, bad, dead, lo
vars == <<dur,q,recd,recv,stamp,wd,wv,lock,hs,ep,acked,pend,todo,conn,ch,nops,ncr,nev,bad,dead,lo>>

Rule(x) == x \in RULES
Ev(x)   == x \in Events
Stores == {"A","B"}
Other(s) == IF s = "A" THEN "B" ELSE "A"
Max(a,b) == IF a > b THEN a ELSE b
Min(a,b) == IF a < b THEN a ELSE b

(* ---- a store's state and mutations ---- *)
S0 == [f |-> 1, log |-> <<1>>, tm |-> 1, vt |-> 0, sn |-> 0, st |-> 0, pr |-> 0, pt |-> 0]
Empty == [S0 EXCEPT !.log = <<>>, !.tm = 0]
Last(S) == S.f + Len(S.log) - 1
TermAt(S,i) == IF i >= S.f /\ i <= Last(S) THEN S.log[i - S.f + 1] ELSE IF i = S.sn THEN S.st ELSE 0
L(S) == [S EXCEPT !.pr = 0, !.pt = 0]
LG(S) == <<S.f, S.log, S.sn, S.st>>
MT(S) == <<S.tm, S.vt>>
M(k,a,b) == [k |-> k, a |-> a, b |-> b]
CutP(S,n) == IF n <= S.f THEN S
             ELSE IF n > Last(S) THEN [S EXCEPT !.f = n, !.log = <<>>]
             ELSE [S EXCEPT !.f = n, !.log = SubSeq(S.log, n - S.f + 1, Len(S.log))]
Ap(S,m) ==
  CASE m.k = "trunc"  -> IF m.a >= Last(S) THEN S ELSE [S EXCEPT !.log = SubSeq(S.log, 1, m.a - S.f + 1)]
    [] m.k = "app"    -> [S EXCEPT !.log = Append(@, m.a)]
    [] m.k = "meta"   -> [S EXCEPT !.tm = m.a, !.vt = m.b]
    [] m.k = "prep"   -> [S EXCEPT !.pr = m.a, !.pt = m.b]
    [] m.k = "commit" -> IF S.pr = 0 THEN S ELSE [S EXCEPT !.sn = S.pr, !.st = S.pt, !.pr = 0, !.pt = 0]
    [] m.k = "abort"  -> [S EXCEPT !.pr = 0, !.pt = 0]
    [] m.k = "prefix" -> CutP(S, m.a)
    [] m.k = "reset"  -> [S EXCEPT !.f = m.a, !.log = <<>>]
    [] m.k = "set"    -> L(m.a)
RECURSIVE Fold(_,_)
Fold(S,ms) == IF ms = <<>> THEN S ELSE Fold(Ap(S, Head(ms)), Tail(ms))
Vis(s) == Fold(dur[s], q[s])
Apps(e) == [i \in 1..Len(e) |-> M("app", e[i], 0)]
RECURSIVE Flat(_)
Flat(ops) == IF ops = <<>> THEN <<>> ELSE Head(ops).ms \o Flat(Tail(ops))
(* I1: acknowledged, and a prefix of what is in flight (log part and metadata part each) *)
InReach(S) == LET fm == Flat(pend) n == Len(fm) IN
   /\ \/ \E i \in 0..n : LG(Fold(acked, SubSeq(fm,1,i))) = LG(S)
      \/ /\ Rule("partialok")      \* weaker I1: a truncation in flight may be half done
         /\ \E i \in 0..(n-1) : /\ fm[i+1].k = "trunc"
              /\ LET X == Fold(acked, SubSeq(fm,1,i)) IN
                 \E j \in fm[i+1].a..Last(X) : LG(Ap(X, M("trunc",j,0))) = LG(S)
   /\ \E i \in 0..n : MT(Fold(acked, SubSeq(fm,1,i))) = MT(S)

(* ---- watermark: (index, term) acknowledged, and the replacement under way ---- *)
NoR == <<"none",0,0>>
WM(S) == [i |-> Last(S), t |-> TermAt(S, Last(S)), r |-> NoR]
Below(S,w) == Last(S) < w.i \/ (w.i >= S.f /\ TermAt(S,w.i) # w.t)

(* ---- recovery of a pair: DUAL-5, -6, -7. Result: ok, and mutations for the two sides ---- *)
Pre(a,b) == Len(a) <= Len(b) /\ a = SubSeq(b,1,Len(a))
Common(a,b) == CHOOSE n \in 0..Min(Len(a),Len(b)) :
                 /\ SubSeq(a,1,n) = SubSeq(b,1,n)
                 /\ (n = Min(Len(a),Len(b)) \/ a[n+1] # b[n+1])
SnapFix(X,Y) ==   \* for X, Y the other side
  IF X.sn < Y.sn /\ X.pr = Y.sn /\ X.pt = Y.st THEN <<M("commit",0,0)>>
  ELSE IF X.pr # 0 THEN <<M("abort",0,0)>> ELSE <<>>
LogFix(C,R,f,mf) ==  \* bring C (already cut to first f) to the sequence R
  LET n == Common(C.log,R) IN
    (IF n < Len(C.log) THEN <<M("trunc", f-1+n, 0)>> ELSE <<>>) \o mf \o Apps(SubSeq(R,n+1,Len(R)))
Plan(P0,M0,w) ==
  LET sp == SnapFix(P0,M0)  sm == SnapFix(M0,P0)
      P1 == Fold(P0,sp)     M1 == Fold(M0,sm)
      rs == Rule("resetnamed") /\ w.r[1] = "reset" /\ (P1.f = w.r[2]) # (M1.f = w.r[2])
      f  == Max(P1.f, M1.f)
      CP == IF rs /\ P1.f # f THEN [P1 EXCEPT !.f = f, !.log = <<>>] ELSE CutP(P1,f)
      CM == IF rs /\ M1.f # f THEN [M1 EXCEPT !.f = f, !.log = <<>>] ELSE CutP(M1,f)
      pp == IF P1.f = f THEN <<>> ELSE IF rs THEN <<M("reset",f,0)>> ELSE <<M("prefix",f,0)>>
      pm == IF M1.f = f THEN <<>> ELSE IF rs THEN <<M("reset",f,0)>> ELSE <<M("prefix",f,0)>>
      n  == Common(CP.log, CM.log)
      div == n < Len(CP.log) /\ n < Len(CM.log)
      di == f + n
      mp == w.r = <<"repl", di, TermAt(CP,di)>>
      mm == w.r = <<"repl", di, TermAt(CM,di)>>
      named == Rule("name") => (mp \/ mm)
      k  == IF w.r[1] = "repl" THEN w.r[2] - 1 ELSE w.r[2]
      \* rule fwdtrunc: the truncation that the watermark names, seen on one side, is completed on the other
      ft(X,Y) == /\ Rule("fwdtrunc") /\ w.r[1] \in {"trunc","repl"} /\ Last(X) = k /\ Last(Y) > k
                 /\ (w.r[1] = "repl" => TermAt(Y,k+1) # w.r[3])
      win == IF ft(CP,CM) THEN CP.log ELSE IF ft(CM,CP) THEN CM.log ELSE IF ~div THEN (IF Rule("forward") THEN (IF Len(CP.log) >= Len(CM.log) THEN CP.log ELSE CM.log)
                           ELSE IF Len(CP.log) <= Len(CM.log) THEN CP.log ELSE CM.log)
             ELSE IF Rule("name") THEN (IF mp THEN CP.log ELSE CM.log)
             ELSE IF Rule("higherterm") THEN (IF TermAt(CP,di) > TermAt(CM,di) THEN CP.log ELSE CM.log)
             ELSE CP.log
      big == Len(win) - Common(CP.log,win) > W \/ Len(win) - Common(CM.log,win) > W
      wok == ~big \/ (Rule("wexempt") /\ w.r # NoR)
      snok == P1.sn = M1.sn /\ P1.st = M1.st
      mx == IF P0.tm # M0.tm THEN (IF (P0.tm > M0.tm) = Rule("metanewer") THEN MT(P0) ELSE MT(M0))
            ELSE IF P0.vt # 0 THEN MT(P0) ELSE MT(M0)
      mok == ~(Rule("novote2") /\ P0.tm = M0.tm /\ P0.vt # 0 /\ M0.vt # 0 /\ P0.vt # M0.vt)
      mf(X) == IF MT(X) = mx THEN <<>> ELSE <<M("meta",mx[1],mx[2])>>
      why == IF Below(P0,w) THEN "below" ELSE IF div /\ ~named THEN "diverge" ELSE IF ~wok THEN "W"
             ELSE IF ~snok THEN "snap" ELSE IF ~mok THEN "votes" ELSE "ok"
  IN [why |-> why,
      \* rule metaorder: in LOG-1's order, term and vote before entries
      p |-> sp \o pp \o (IF Rule("metaorder") THEN LogFix(CP,win,f,mf(P0)) ELSE LogFix(CP,win,f,<<>>) \o mf(P0)),
      m |-> sm \o pm \o (IF Rule("metaorder") THEN LogFix(CM,win,f,mf(M0)) ELSE LogFix(CM,win,f,<<>>) \o mf(M0))]

(* ---- hosts ---- *)
Z == [s \in Stores |-> 0]
NoF == [s \in Stores |-> <<>>]
NoRec == [p |-> "A", mode |-> "none", g |-> 0]
Rec0 == [p |-> "A", mode |-> "dual", g |-> 1]
Down == [pc |-> "down", rec |-> NoRec, hq |-> <<>>, wr |-> Z, sy |-> Z, mem |-> Empty, low |-> FALSE, fx |-> NoF, why |-> "ok"]

Init == /\ dur = [s \in Stores |-> S0] /\ q = NoF
        /\ recd = Rec0 /\ recv = Rec0 /\ stamp = [s \in Stores |-> 1]
        /\ wd = WM(S0) /\ wv = WM(S0)
        /\ lock = 0 /\ hs = [h \in Hosts |-> Down] /\ ep = 0
        /\ acked = S0 /\ pend = <<>> /\ todo = <<>> /\ conn = FALSE /\ ch = 0
        /\ nops = 0 /\ ncr = 0 /\ nev = 0 /\ bad = "" /\ dead = {} /\ lo = <<"-", <<>>>>

PC(h,p) == hs[h].pc = p
Prim(h) == hs[h].rec.p
Mir(h) == Other(hs[h].rec.p)
Dual(h) == hs[h].rec.mode = "dual"

Start(h) == /\ PC(h,"down") /\ (Rule("lock") /\ Rule("reclocked") => lock = 0)
            /\ lock' = IF Rule("lock") /\ Rule("reclocked") THEN h ELSE lock
            /\ hs' = [hs EXCEPT ![h] = [Down EXCEPT !.pc = "rd"]]
            /\ UNCHANGED <<dur,q,recd,recv,stamp,wd,wv,ep,acked,pend,todo,conn,ch,nops,ncr,nev,bad,dead,lo>>
ReadRec(h) == /\ PC(h,"rd")
              /\ recd' = IF Rule("syncopen") THEN recv ELSE recd
              /\ LET stale == Rule("stamp") /\ \E s \in Stores \ dead : stamp[s] > recv.g IN
                 hs' = [hs EXCEPT ![h].rec = recv, ![h].pc = IF stale THEN "refused" ELSE "lk", ![h].why = IF stale THEN "stamp" ELSE "ok"]
              /\ UNCHANGED <<dur,q,recv,stamp,wd,wv,lock,ep,acked,pend,todo,conn,ch,nops,ncr,nev,bad,dead,lo>>
LateLock(h) ==
            /\ PC(h,"lk")
            /\ (Rule("lock") /\ ~Rule("reclocked") => lock = 0)
            /\ lock' = IF Rule("lock") THEN h ELSE lock
            /\ hs' = [hs EXCEPT ![h].pc = "open"]
            /\ UNCHANGED <<dur,q,recd,recv,stamp,wd,wv,ep,acked,pend,todo,conn,ch,nops,ncr,nev,bad,dead,lo>>
(* what is read is made durable first (rule syncopen), then the plan is made *)
OpenPair(h) ==
  /\ PC(h,"open") /\ Dual(h) /\ dead = {}
  /\ IF Rule("syncopen") THEN dur' = [s \in Stores |-> Vis(s)] /\ q' = NoF /\ wd' = wv ELSE UNCHANGED <<dur,q,wd>>
  /\ LET p == Prim(h)  pl == Plan(Vis(p), Vis(Other(p)), wv) IN
     hs' = [hs EXCEPT ![h].pc = IF pl.why = "ok" THEN "fix" ELSE "refused", ![h].why = pl.why,
              ![h].fx = [s \in Stores |-> IF s = p THEN pl.p ELSE pl.m]]
  /\ UNCHANGED <<recd,recv,stamp,wv,lock,ep,acked,pend,todo,conn,ch,nops,ncr,nev,bad,dead,lo>>
OpenSingle(h) ==
  /\ PC(h,"open") /\ hs[h].rec.mode \in {"single","boot"} /\ Prim(h) \notin dead
  /\ LET p == Prim(h) V == Vis(p) IN
     /\ IF Rule("syncopen") THEN dur' = [dur EXCEPT ![p] = V] /\ q' = [q EXCEPT ![p] = <<>>] /\ wd' = wv ELSE UNCHANGED <<dur,q,wd>>
     /\ hs' = [hs EXCEPT ![h].pc = IF Below(V,wv) THEN "refused" ELSE "fix", ![h].why = IF Below(V,wv) THEN "below" ELSE "ok",
                 ![h].fx = [NoF EXCEPT ![p] = IF V.pr # 0 THEN <<M("abort",0,0)>> ELSE <<>>]]
  /\ UNCHANGED <<recd,recv,stamp,wv,lock,ep,acked,pend,todo,conn,ch,nops,ncr,nev,bad,dead,lo>>
(* one side is gone when the pair is opened: detach (mirror gone) or audited failback (primary gone) *)
OpenHalf(h) ==
  /\ PC(h,"open") /\ Dual(h) /\ dead # {} /\ Stores \ dead # {} /\ recv.g < MaxGen
  /\ LET s == CHOOSE x \in Stores : x \notin dead
         nr == [p |-> s, mode |-> "single", g |-> recv.g + 1] IN
     /\ ~Below(Vis(s), wv)
     /\ recd' = nr /\ recv' = nr /\ stamp' = [stamp EXCEPT ![s] = nr.g]
     /\ hs' = [hs EXCEPT ![h].rec = nr]
  /\ UNCHANGED <<dur,q,wd,wv,lock,ep,acked,pend,todo,conn,ch,nops,ncr,nev,bad,dead,lo>>
OpenHalfRef(h) ==
  /\ PC(h,"open") /\ Dual(h) /\ Cardinality(dead) = 1 /\ \E s \in Stores \ dead : Below(Vis(s), wv)
  /\ hs' = [hs EXCEPT ![h].pc = "refused", ![h].why = "below"]
  /\ UNCHANGED <<dur,q,recd,recv,stamp,wd,wv,lock,ep,acked,pend,todo,conn,ch,nops,ncr,nev,bad,dead,lo>>
FixW(h,s) == /\ PC(h,"fix") /\ hs[h].fx[s] # <<>>
             /\ q' = [q EXCEPT ![s] = @ \o hs[h].fx[s]] /\ hs' = [hs EXCEPT ![h].fx[s] = <<>>]
             /\ UNCHANGED <<dur,recd,recv,stamp,wd,wv,lock,ep,acked,pend,todo,conn,ch,nops,ncr,nev,bad,dead,lo>>
FixS(h,s) == /\ PC(h,"fix") /\ hs[h].fx[s] = <<>> /\ q[s] # <<>> /\ Rule("syncfix")
             /\ dur' = [dur EXCEPT ![s] = Vis(s)] /\ q' = [q EXCEPT ![s] = <<>>]
             /\ UNCHANGED <<hs,recd,recv,stamp,wd,wv,lock,ep,acked,pend,todo,conn,ch,nops,ncr,nev,bad,dead,lo>>
NoLate == <<"-", <<>>>>
Live(h) == IF Dual(h) THEN Stores ELSE {Prim(h)}
Ready(h) == /\ PC(h,"fix") /\ hs[h].fx = NoF /\ (Rule("syncfix") /\ Rule("syncopen") => \A s \in Live(h) : q[s] = <<>>)
            /\ hs' = [hs EXCEPT ![h].pc = "serve", ![h].mem = L(Vis(Prim(h)))]
            /\ bad' = IF bad = "" /\ Dual(h) /\ L(Vis("A")) # L(Vis("B")) THEN "unequal after recovery" ELSE bad
            /\ stamp' = [s \in Stores |-> IF s \in Live(h) THEN hs[h].rec.g ELSE stamp[s]]
            /\ IF Rule("clearname") THEN wv' = [wv EXCEPT !.r = NoR] /\ wd' = [wv EXCEPT !.r = NoR] ELSE UNCHANGED <<wd,wv>>
            /\ UNCHANGED <<dur,q,recd,recv,lock,ep,acked,pend,todo,conn,ch,nops,ncr,nev,dead,lo>>

(* ---- client ---- *)
VoteBad(o,n) == n.tm < o.tm \/ (n.tm = o.tm /\ o.vt # 0 /\ n.vt # o.vt)
Open(h,same) ==
  /\ PC(h,"serve") /\ (Rule("opendrain") => hs[h].hq = <<>>) /\ ~(conn /\ ch = h) /\ ep < MaxCrash + 2
  /\ ep' = ep + 1 /\ conn' = TRUE /\ ch' = h
  /\ LET X == L(Vis(Prim(h))) IN
     /\ acked' = X /\ hs' = [hs EXCEPT ![h].mem = X]
     /\ bad' = IF bad # "" THEN bad ELSE IF ~InReach(X) THEN "I1 at open" ELSE IF VoteBad(acked,X) THEN "I4 at open" ELSE ""
  /\ pend' = <<>> /\ todo' = IF same THEN pend \o todo ELSE <<>>
  /\ same => pend # <<>>
  /\ UNCHANGED <<dur,q,recd,recv,stamp,wd,wv,lock,nops,ncr,nev,dead,lo>>
Disc == /\ conn /\ Ev("disc") /\ nev < MaxEv /\ conn' = FALSE /\ nev' = nev + 1
        /\ UNCHANGED <<dur,q,recd,recv,stamp,wd,wv,lock,hs,ep,acked,pend,todo,ch,nops,ncr,bad,dead,lo>>

E(ms,n,al,pm,ack,lw,w) == [ms |-> ms, n |-> n, al |-> al, pm |-> pm, ack |-> ack, lw |-> lw, w |-> w, ep |-> ep]
NoW == [i |-> 0, t |-> 0, r |-> NoR]
Lowered(S,k,r) == [i |-> Min(k,wv.i), t |-> TermAt(S, Min(k,wv.i)), r |-> r]
(* what the host makes of an operation: sub-operations *)
Subs(o,S) ==
  CASE o.k = "app" -> LET have == Last(S) - o.p IN     \* replay by identity: what is there is not written again
         <<E(Apps(SubSeq(o.e, have+1, Len(o.e))), Len(o.e), FALSE, FALSE, TRUE, FALSE, NoW)>>
    [] o.k = "ta" -> IF Last(S) = o.p + Len(o.e) /\ (\A j \in 1..Len(o.e) : TermAt(S,o.p+j) = o.e[j])
                     THEN <<E(<<>>,0,TRUE,FALSE,TRUE,FALSE,NoW)>>
                     ELSE <<E(<<M("trunc",o.p,0)>> \o (IF o.x[1] > S.tm THEN <<M("meta",o.x[1],o.x[2])>> ELSE <<>>) \o Apps(o.e), 0, TRUE, FALSE, TRUE, TRUE,
                         Lowered(S, o.p, IF o.e = <<>> THEN <<"trunc",o.p,0>> ELSE <<"repl",o.p+1,o.e[1]>>))>>
    [] o.k = "meta" -> <<E(IF o.x[1] < S.tm \/ (o.x[1] = S.tm /\ S.vt # 0) THEN <<>> ELSE <<M("meta",o.x[1],o.x[2])>>, 0, TRUE, FALSE, TRUE, FALSE, NoW)>>
    [] o.k = "snap" -> IF S.sn >= o.p THEN <<E(<<>>,0,TRUE,FALSE,TRUE,FALSE,NoW)>>
                       ELSE <<E(<<M("prep",o.p,o.x[1])>>,0,TRUE,FALSE,FALSE,FALSE,NoW), E(<<M("commit",0,0)>>,0,TRUE,TRUE,TRUE,FALSE,NoW)>>
    [] o.k = "pfx" -> <<E(<<M("prefix",o.p,0)>>,0,TRUE,FALSE,TRUE,FALSE,NoW)>>
    [] o.k = "inst" -> IF S.sn >= o.p /\ S.f = o.p + 1 /\ S.log = <<>> THEN <<E(<<>>,0,TRUE,FALSE,TRUE,FALSE,NoW)>>
                       ELSE <<E(<<M("prep",o.p,o.x[1])>>,0,TRUE,FALSE,FALSE,FALSE,NoW),
                         E(<<M("commit",0,0),M("reset",o.p+1,0)>>,0,TRUE,TRUE,TRUE,Rule("resetlow"),
                               [i |-> 0, t |-> 0, r |-> IF Rule("resetnamed") THEN <<"reset",o.p+1,0>> ELSE NoR])>>
RECURSIVE SumN(_)
SumN(x) == IF x = <<>> THEN 0 ELSE Head(x).n + SumN(Tail(x))
Admit(h,o) ==
  LET S == hs[h].mem  sb == Subs(o,S)  fl == Flat(sb) IN
  /\ Len(hs[h].hq) < 3 /\ SumN(hs[h].hq) + SumN(sb) <= W
  /\ hs' = [hs EXCEPT ![h].hq = @ \o sb, ![h].mem = L(Fold(S,fl))]
  /\ pend' = Append(pend, [o EXCEPT !.ms = fl])
Op(k,p,e,x) == [k |-> k, p |-> p, e |-> e, x |-> x, ms |-> <<>>]
Es == {<<a>> : a \in ETerms} \cup {<<a,b>> : a \in ETerms, b \in ETerms}
NonFall(t0,e) == e[1] >= t0 /\ (Len(e) = 2 => e[2] >= e[1])
NewOps(S) ==
  LET l == Last(S) IN
     (IF "app" \in Kinds THEN {Op("app",l,e,<<0,0>>) : e \in {e \in Es : NonFall(TermAt(S,l),e) /\ l + Len(e) <= MaxIdx}} ELSE {})
  \cup (IF "ta" \in Kinds THEN UNION {{Op("ta",k,e,x) : e \in {e \in Es : NonFall(TermAt(S,k),e) /\ k + Len(e) <= MaxIdx /\ e[1] # TermAt(S,k+1)},
                                         x \in {<<0,0>>} \cup (IF "tam" \in Kinds /\ S.tm + 1 \in MTerms THEN {<<S.tm+1,0>>} ELSE {})}
                                  : k \in Max(S.f-1,S.sn)..(l-1)} ELSE {})
  \cup (IF "bare" \in Kinds THEN {Op("ta",k,<<>>,<<0,0>>) : k \in Max(S.f-1,S.sn)..(l-1)} ELSE {})
  \cup (IF "meta" \in Kinds THEN {Op("meta",0,<<>>,<<t,v>>) : t \in {t \in MTerms : t > S.tm}, v \in Votes \cup {0}}
          \cup (IF S.vt = 0 THEN {Op("meta",0,<<>>,<<S.tm,v>>) : v \in Votes} ELSE {}) ELSE {})
  \cup (IF "snap" \in Kinds THEN {Op("snap",i,<<>>,<<TermAt(S,i),0>>) : i \in Max(S.sn+1,S.f)..l} ELSE {})
  \cup (IF "pfx" \in Kinds THEN {Op("pfx",n,<<>>,<<0,0>>) : n \in (S.f+1)..(S.sn+1)} ELSE {})
  \cup (IF "inst" \in Kinds THEN {Op("inst",i,<<>>,<<t,0>>) : i \in {i \in (S.sn+1)..MaxIdx : i >= S.f}, t \in ETerms}
           \ {Op("inst",i,<<>>,<<TermAt(S,i),0>>) : i \in S.f..l} ELSE {})
(* the log ends below the snapshot: reset and append, LOG-4; here the reset is part of inst *)
OkTerm(S,o) == o.k # "inst" \/ o.x[1] >= S.st
Issue(h) ==
  /\ PC(h,"serve") /\ conn /\ ch = h /\ todo = <<>> /\ nops < MaxOps /\ nops' = nops + 1
  /\ \E o \in NewOps(hs[h].mem) : /\ (Rule("termgen") => \A j \in 1..Len(o.e) : o.e[j] <= Max(hs[h].mem.tm, o.x[1]))
        /\ OkTerm(hs[h].mem,o) /\ Admit(h,o)
        \* rule clientalone: only appends are outstanding together
        /\ (Rule("clientalone") /\ pend # <<>> => o.k = "app" /\ \A j \in 1..Len(pend) : pend[j].k = "app")
  /\ UNCHANGED <<dur,q,recd,recv,stamp,wd,wv,lock,ep,acked,todo,conn,ch,ncr,nev,bad,dead,lo>>
Conflict(S,o) == \/ o.k = "ta" /\ o.p > Last(S)
                 \/ o.k = "app" /\ (o.p > Last(S) \/ \E j \in 1..Len(o.e) : o.p+j <= Last(S) /\ o.p+j >= S.f /\ TermAt(S,o.p+j) # o.e[j])
Replay(h) ==
  /\ PC(h,"serve") /\ conn /\ ch = h /\ todo # <<>>
  /\ LET o == Head(todo) S == hs[h].mem
         \* rule replayover: a replayed append that meets other entries is a truncate-and-append
         o2 == IF Conflict(S,o) /\ o.p <= Last(S) THEN [o EXCEPT !.k = "ta"] ELSE o IN
     IF Conflict(S,o) /\ ~Rule("replayover")
     THEN bad' = "replay refused" /\ todo' = Tail(todo) /\ UNCHANGED <<hs,pend>>
     ELSE IF Conflict(S,o) /\ o.p > Last(S) THEN bad' = "replay gap" /\ todo' = Tail(todo) /\ UNCHANGED <<hs,pend>>
     ELSE Admit(h,o2) /\ todo' = Tail(todo) /\ UNCHANGED bad
  /\ UNCHANGED <<dur,q,recd,recv,stamp,wd,wv,lock,ep,acked,conn,ch,nops,ncr,nev,dead,lo>>

(* ---- writing ---- *)
LowerW(h) ==
  /\ hs[h].pc \in {"serve","det"}
  /\ hs[h].hq # <<>> /\ hs[h].hq[1].lw /\ ~hs[h].low
  /\ (Rule("lower") /\ (Dual(h) \/ Rule("lowersingle"))) /\ wv' = hs[h].hq[1].w
  /\ wd' = IF Rule("lowerdurable") THEN wv' ELSE wd
  /\ hs' = [hs EXCEPT ![h].low = TRUE]
  /\ UNCHANGED <<dur,q,recd,recv,stamp,lock,ep,acked,pend,todo,conn,ch,nops,ncr,nev,bad,dead,lo>>
Can(h,s) ==
  LET H == hs[h] i == H.wr[s] + 1 IN
  /\ i <= Len(H.hq) /\ s \in Live(h)
  /\ (i > 1 => ~H.hq[i].al /\ \A j \in 1..(i-1) : ~H.hq[j].al)
  /\ (H.hq[i].lw /\ Rule("lower") /\ (Dual(h) \/ Rule("lowersingle")) => H.low)
  /\ (H.hq[i].pm /\ Rule("pthenm") /\ s # Prim(h) => H.sy[Prim(h)] >= i)
Write(h,s) ==
  /\ (PC(h,"serve") \/ (PC(h,"det") /\ s = Prim(h)))
  /\ Can(h,s)
  /\ LET i == hs[h].wr[s] + 1  o == hs[h].hq[i]  ok == Rule("opendrain") \/ o.ep = ep IN
     /\ q' = [q EXCEPT ![s] = @ \o (IF ok THEN o.ms ELSE <<>>)]
     /\ hs' = [hs EXCEPT ![h].wr[s] = i]
  /\ UNCHANGED <<dur,recd,recv,stamp,wd,wv,lock,ep,acked,pend,todo,conn,ch,nops,ncr,nev,bad,dead,lo>>
Sync(h,s) ==
  /\ (PC(h,"serve") \/ (PC(h,"det") /\ s = Prim(h)))
  /\ s \in Live(h) /\ hs[h].wr[s] > hs[h].sy[s]
  /\ dur' = [dur EXCEPT ![s] = Vis(s)] /\ q' = [q EXCEPT ![s] = <<>>]
  /\ hs' = [hs EXCEPT ![h].sy[s] = hs[h].wr[s]]
  /\ UNCHANGED <<recd,recv,stamp,wd,wv,lock,ep,acked,pend,todo,conn,ch,nops,ncr,nev,bad,dead,lo>>
Done(h) == LET H == hs[h] p == Prim(h) m == Mir(h) IN
  /\ H.sy[p] >= 1
  /\ Dual(h) => \/ H.sy[m] >= 1
                \/ (~Rule("bothack") /\ H.wr[m] >= 1)
                \/ (~Rule("prepboth") /\ H.hq[1].ack = FALSE /\ H.wr[m] >= 1)
                \/ (~Rule("detachfirst") /\ PC(h,"det"))
Ack(h) ==
  /\ hs[h].pc \in {"serve","det"}
  /\ hs[h].hq # <<>> /\ Done(h)
  /\ LET o == hs[h].hq[1]  mine == conn /\ ch = h /\ o.ep = ep  n == Fold(acked, IF pend = <<>> THEN <<>> ELSE Head(pend).ms) IN
     /\ IF o.ack /\ mine THEN acked' = L(n) /\ pend' = Tail(pend) /\ bad' = IF bad = "" /\ VoteBad(acked,n) THEN "I4 at ack" ELSE bad
        ELSE UNCHANGED <<acked,pend,bad>>
  /\ hs' = [hs EXCEPT ![h].hq = Tail(@), ![h].low = FALSE,
        ![h].wr = [s \in Stores |-> Max(0,hs[h].wr[s]-1)], ![h].sy = [s \in Stores |-> Max(0,hs[h].sy[s]-1)]]
  /\ IF hs[h].low /\ Rule("clearname") THEN wv' = [wv EXCEPT !.r = NoR] /\ wd' = [wv EXCEPT !.r = NoR] ELSE UNCHANGED <<wd,wv>>
  /\ UNCHANGED <<dur,q,recd,recv,stamp,lock,ep,todo,conn,ch,nops,ncr,nev,dead,lo>>
Advance(h) ==
  /\ Ev("adv") /\ PC(h,"serve") /\ conn /\ ch = h /\ wv # WM(acked)
  /\ (Rule("advblocked") => ~hs[h].low)
  /\ wv' = WM(acked)
  /\ UNCHANGED <<dur,q,recd,recv,stamp,wd,lock,hs,ep,acked,pend,todo,conn,ch,nops,ncr,nev,bad,dead,lo>>

(* ---- the record: swap, detach, bootstrap. Two steps each: visible (renamed), durable ---- *)
RecV(h,nr,pc) == recv' = nr /\ hs' = [hs EXCEPT ![h].pc = pc] /\ recv.g < MaxGen /\ nev < MaxEv /\ nev' = nev + 1
Swap(h) ==
  /\ Ev("swap") /\ PC(h,"serve") /\ Dual(h)
  /\ (Rule("drain") => hs[h].hq = <<>>)
  /\ (Rule("eq") => L(Vis("A")) = L(Vis("B")))
  /\ RecV(h, [p |-> Mir(h), mode |-> "dual", g |-> recv.g + 1], "swp")
  /\ bad' = IF bad = "" /\ (hs[h].hq # <<>> \/ L(dur["A"]) # L(dur["B"])) THEN "I9" ELSE bad
  /\ UNCHANGED <<dur,q,recd,stamp,wd,wv,lock,ep,acked,pend,todo,conn,ch,nops,ncr,dead,lo>>
Detach(h) ==
  /\ Ev("detach") /\ PC(h,"serve") /\ Dual(h)
  /\ RecV(h, [p |-> Prim(h), mode |-> "single", g |-> recv.g + 1], "det")
  \* writes given to the slow mirror that have not returned: they can still land later
  /\ lo' = IF Ev("late") /\ Can(h,Mir(h)) THEN <<Mir(h), hs[h].hq[hs[h].wr[Mir(h)]+1].ms>> ELSE lo
  /\ UNCHANGED <<dur,q,recd,stamp,wd,wv,lock,ep,acked,pend,todo,conn,ch,nops,ncr,bad,dead>>
Late == /\ lo # NoLate /\ q' = [q EXCEPT ![lo[1]] = @ \o lo[2]] /\ lo' = NoLate
        /\ UNCHANGED <<dur,recd,recv,stamp,wd,wv,lock,hs,ep,acked,pend,todo,conn,ch,nops,ncr,nev,bad,dead>>
BootStart(h) ==
  /\ (Rule("closefirst") => lo = NoLate)
  /\ Ev("boot") /\ PC(h,"serve") /\ hs[h].rec.mode = "single" /\ Other(Prim(h)) \notin dead
  /\ LET o == Other(Prim(h)) nr == [recv EXCEPT !.mode = "boot"] IN
     /\ dur' = [dur EXCEPT ![o] = Empty] /\ q' = [q EXCEPT ![o] = <<>>]
     /\ recv' = nr /\ recd' = nr /\ hs' = [hs EXCEPT ![h].rec = nr] /\ stamp' = [stamp EXCEPT ![o] = 0]
  /\ UNCHANGED <<wd,wv,lock,ep,acked,pend,todo,conn,ch,nops,ncr,nev,bad,dead,lo>>
BootCopy(h) ==
  /\ PC(h,"serve") /\ hs[h].rec.mode = "boot"
  /\ LET o == Other(Prim(h)) IN L(Vis(o)) # L(dur[Prim(h)]) /\ q' = [q EXCEPT ![o] = <<M("set",dur[Prim(h)],0)>>]
  /\ UNCHANGED <<dur,recd,recv,stamp,wd,wv,lock,hs,ep,acked,pend,todo,conn,ch,nops,ncr,nev,bad,dead,lo>>
BootSync(h) ==
  /\ PC(h,"serve") /\ hs[h].rec.mode = "boot"
  /\ LET o == Other(Prim(h)) IN q[o] # <<>> /\ dur' = [dur EXCEPT ![o] = Vis(o)] /\ q' = [q EXCEPT ![o] = <<>>]
  /\ UNCHANGED <<recd,recv,stamp,wd,wv,lock,hs,ep,acked,pend,todo,conn,ch,nops,ncr,nev,bad,dead,lo>>
BootDone(h) ==
  /\ PC(h,"serve") /\ hs[h].rec.mode = "boot" /\ hs[h].hq = <<>>
  /\ LET o == Other(Prim(h)) IN
     /\ L(Vis(o)) = L(dur[Prim(h)]) /\ (Rule("bootsync") => q[o] = <<>>)
  /\ RecV(h, [recv EXCEPT !.mode = "dual", !.g = @ + 1], "bd")
  /\ UNCHANGED <<dur,q,recd,stamp,wd,wv,lock,ep,acked,pend,todo,conn,ch,nops,ncr,bad,dead,lo>>
RecD(h) ==   \* the record is durable, then the stamps, then the host goes on
  /\ hs[h].pc \in {"swp","det","bd"} /\ recd' = recv
  /\ hs' = [hs EXCEPT ![h].rec = recv, ![h].pc = "serve",
               ![h].wr = IF hs[h].pc = "bd" THEN Z ELSE @, ![h].sy = IF hs[h].pc = "bd" THEN Z ELSE @]
  /\ stamp' = IF Rule("stampack") THEN [s \in Stores |-> IF recv.mode = "dual" \/ s = recv.p THEN recv.g ELSE stamp[s]] ELSE stamp
  /\ UNCHANGED <<dur,q,recv,wd,wv,lock,ep,acked,pend,todo,conn,ch,nops,ncr,nev,bad,dead,lo>>
StampLate(h) ==
  /\ ~Rule("stampack") /\ PC(h,"serve") /\ \E s \in Live(h) : stamp[s] # hs[h].rec.g
  /\ stamp' = [s \in Stores |-> IF s \in Live(h) THEN hs[h].rec.g ELSE stamp[s]]
  /\ UNCHANGED <<dur,q,recd,recv,wd,wv,lock,hs,ep,acked,pend,todo,conn,ch,nops,ncr,nev,bad,dead,lo>>

(* ---- crashes and accidents ---- *)
AllDown == \A h \in Hosts : PC(h,"down")
Kill(h) ==   \* the process dies: what it wrote stays, unsynced; what it was about to write is cut anywhere
  /\ Ev("kill") /\ ~PC(h,"down") /\ ncr < MaxCrash /\ ncr' = ncr + 1
  /\ hs' = [hs EXCEPT ![h] = Down] /\ lock' = IF lock = h THEN 0 ELSE lock
  /\ conn' = IF ch = h THEN FALSE ELSE conn
  /\ \E a \in 0..Len(q["A"]), b \in 0..Len(q["B"]) :
       q' = IF \E g \in Hosts \ {h} : ~PC(g,"down") THEN q ELSE [s \in Stores |-> SubSeq(q[s],1,IF s = "A" THEN a ELSE b)]
  /\ lo' = NoLate
  /\ UNCHANGED <<dur,recd,recv,stamp,wd,wv,ep,acked,pend,todo,ch,nops,nev,bad,dead>>
Power ==
  /\ Ev("power") /\ (~AllDown \/ q # NoF \/ recd # recv \/ wd # wv) /\ ncr < MaxCrash /\ ncr' = ncr + 1
  /\ hs' = [h \in Hosts |-> Down] /\ lock' = 0 /\ conn' = FALSE
  /\ \E a \in 0..Len(q["A"]), b \in 0..Len(q["B"]) :
       dur' = [s \in Stores |-> Fold(dur[s], SubSeq(q[s],1,IF s = "A" THEN a ELSE b))]
  /\ q' = NoF
  /\ \E x \in {recd,recv} : recd' = x /\ recv' = x
  /\ \E x \in {wd,wv} : wd' = x /\ wv' = x
  /\ lo' = NoLate
  /\ UNCHANGED <<stamp,ep,acked,pend,todo,ch,nops,nev,bad,dead>>
Die(s) == /\ Ev("die") /\ AllDown /\ dead = {} /\ nev < MaxEv /\ nev' = nev + 1 /\ dead' = {s}
          /\ UNCHANGED <<dur,q,recd,recv,stamp,wd,wv,lock,hs,ep,acked,pend,todo,conn,ch,nops,ncr,bad,lo>>
(* a disk that lied: the last entry of one side is gone, or differs *)
Lose(s) == /\ Ev("lose") /\ AllDown /\ nev < MaxEv /\ nev' = nev + 1 /\ dur[s].log # <<>> /\ q = NoF
           /\ dur' = [dur EXCEPT ![s].log = SubSeq(@,1,Len(@)-1)]
           /\ UNCHANGED <<q,recd,recv,stamp,wd,wv,lock,hs,ep,acked,pend,todo,conn,ch,nops,ncr,bad,dead,lo>>
Rot(s) == /\ Ev("rot") /\ conn /\ s # recv.p /\ nev < MaxEv /\ nev' = nev + 1 /\ dur[s].log # <<>>
           /\ dur' = [dur EXCEPT ![s].log[Len(dur[s].log)] = 9]
           /\ UNCHANGED <<q,recd,recv,stamp,wd,wv,lock,hs,ep,acked,pend,todo,conn,ch,nops,ncr,bad,dead,lo>>
Backup == /\ Ev("backup") /\ AllDown /\ recv # Rec0 /\ nev < MaxEv /\ nev' = nev + 1 /\ recd' = Rec0 /\ recv' = Rec0
          /\ UNCHANGED <<dur,q,stamp,wd,wv,lock,hs,ep,acked,pend,todo,conn,ch,nops,ncr,bad,dead,lo>>

Next == \/ \E h \in Hosts :
             \/ Start(h) \/ ReadRec(h) \/ LateLock(h) \/ OpenPair(h) \/ OpenSingle(h) \/ OpenHalf(h) \/ OpenHalfRef(h)
             \/ \E s \in Stores : FixW(h,s) \/ FixS(h,s) \/ Write(h,s) \/ Sync(h,s)
             \/ Ready(h) \/ \E b \in BOOLEAN : Open(h,b)
             \/ Issue(h) \/ Replay(h) \/ LowerW(h) \/ Ack(h) \/ Advance(h)
             \/ Swap(h) \/ Detach(h) \/ BootStart(h) \/ BootCopy(h) \/ BootSync(h) \/ BootDone(h) \/ RecD(h) \/ StampLate(h)
             \/ Kill(h)
        \/ Late \/ Disc \/ Power \/ \E s \in Stores : Die(s) \/ Lose(s) \/ Rot(s)
        \/ Backup
Spec == Init /\ [][Next]_vars

(* ---- what must hold ---- *)
NoBad == bad = ""
NotI9 == bad # "I9"
TermMeta == \A s \in Stores : dur[s].log # <<>> => dur[s].log[Len(dur[s].log)] <= dur[s].tm
Restored == Ev("backup")
NoRefusal == \A h \in Hosts : PC(h,"refused") => Restored /\ hs[h].why = "stamp"
(* I1, I2, I3, I10, I19: each instance that the durable record names, on its own, whatever crashes next *)
Named(s) == s \notin dead /\ (recd.p = s \/ recd.mode = "dual") 
Durable == (\A h \in Hosts : ~(PC(h,"refused"))) /\ (Restored => \E h \in Hosts : PC(h,"serve")) => \A s \in Stores : Named(s) => InReach(dur[s])
Form(S) == /\ \A i \in 1..Len(S.log)-1 : S.log[i] <= S.log[i+1]
           /\ S.f <= S.sn + 1
FormOk == \A s \in Stores : Named(s) => Form(dur[s])
I19 == \E s \in Stores : InReach(dur[s])
OneHost == Cardinality({h \in Hosts : hs[h].pc \in {"fix","serve","swp","det","bd"}}) <= 1
=============================================================================
