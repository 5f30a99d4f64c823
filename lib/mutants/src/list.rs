//! The list of mutants.

macro_rules! mutants {
    ($($mutant:ident $name:literal $what:literal)*) => {
        /// A mutant.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Mutant {
            $(#[doc = $what] $mutant,)*
        }

        impl Mutant {
            /// Every mutant, in list order.
            pub const ALL: [Self; [$($name),*].len()] = [$(Self::$mutant),*];

            /// The name on the command line and in the environment.
            pub fn name(self) -> &'static str {
                match self { $(Self::$mutant => $name,)* }
            }

            /// Describes the bug, and cites a public occurrence if there is one.
            pub fn describe(self) -> &'static str {
                match self { $(Self::$mutant => $what,)* }
            }
        }
    };
}

impl Mutant {
    /// Looks up a mutant by name.
    pub fn find(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|mutant| mutant.name() == name)
    }
}

mutants! {
    // Members.
    TwoVotersInABlock "two-voters-in-a-block"
        "Two voters change in one block, which allows two disjoint quorums (Raft thesis §4.1)."
    ChangeBeforeNoop "change-before-noop"
        "A leader changes the membership before its term's no-op is committed (the 2015 correction to the Raft thesis)."
    ChangeAtCommit "change-at-commit"
        "A membership change takes effect only when it is committed (Raft thesis §4.1)."
    LearnerCounts "learner-counts"
        "A learner counts towards the quorum."
    // Multi-Paxos.
    PromisesTwice "promises-twice"
        "A voter gives two promises in one term."
    AdoptsFirstLog "adopts-first-log"
        "A candidate adopts a voter's log that is not the most recent."
    AdoptsHalfALog "adopts-half-a-log"
        "A candidate becomes leader after the first chunk of the adopted log."
    PromisesOfOldMembers "promises-of-old-members"
        "Promises are counted against the members before the adopted log instead of those in it."
    // Consensus.
    VoteNotSynced "vote-not-synced"
        "A vote is sent before it is durable: two votes in one term after a crash (robustmq #2039, spur #635)."
    VoteRequestNotSynced "vote-request-not-synced"
        "A candidate asks for votes before its own vote is durable (spur #635)."
    AckBeforeSync "ack-before-sync"
        "A follower acknowledges records before they are durable (hiqlite #361)."
    LeaderCountsUnsynced "leader-counts-unsynced"
        "A leader counts its own record before it is durable; a single node loses an acknowledged write (etcd #14370)."
    OlderTermCommit "older-term-commit"
        "A leader commits a record of an older term by counting replicas (Raft thesis, figure 3.7)."
    AckLastIndex "ack-last-index"
        "A follower acknowledges its last index instead of the prefix that it verified."
    StaleReplyVouches "stale-reply-vouches"
        "The response to a stale append confirms a read of a newer term."
    HalfIsQuorum "half-is-quorum"
        "Half of an even number of voters counts as a quorum."
    LeaderKeepsLeading "leader-keeps-leading"
        "A leader adopts a newer term without stepping down."
    VoteForgotten "vote-forgotten"
        "A restarted node forgets its vote."
    NoLogCheck "no-log-check"
        "A node votes for a candidate whose log is behind its own."
    ReadWithoutQuorum "read-without-quorum"
        "A leader serves a read without confirming its leadership (etcd 0.4, Consul 0.4)."
    LeaseRead "lease-read"
        "A leader that was paused trusts its own clock and serves a stale read (etcd #20418)."
    ReadBeforeNoop "read-before-noop"
        "A new leader serves reads before it knows the commit index (Raft thesis §6.4)."
    NoCheckQuorum "no-check-quorum"
        "An isolated leader does not step down, and keeps accepting writes."
    FixedTimeout "fixed-timeout"
        "Election timeouts ignore the round-trip time, so no leader keeps its quorum on slow links."
    TimeoutIgnoresDisk "timeout-ignores-disk"
        "A voter times out while it syncs its vote, so on slow disks each election aborts the one before."
    NoPreVote "no-pre-vote"
        "A partitioned node raises its term, and deposes a healthy leader when it rejoins (etcd before 3.4)."
    AppendTruncates "append-truncates"
        "A delayed append truncates the matching records after it."
    HeartbeatCommits "heartbeat-commits"
        "A follower commits up to its last index instead of the prefix that it verified."
    FollowersOneBehind "followers-one-behind"
        "Followers learn of a commit only with the next write."
    ReplaysUndecided "replays-undecided"
        "A restarted node applies uncommitted records."
    OlderTermAccepted "older-term-accepted"
        "A follower accepts records from a leader of an older term."
    StaleTimeoutNow "stale-timeout-now"
        "A former leader's delayed TimeoutNow is obeyed, and deposes a healthy leader."
    TransferVotesTwice "transfer-votes-twice"
        "The target of a leadership transfer gets a vote that was already cast in that term: two leaders."
    TermUnbounded "term-unbounded"
        "One message can raise the term to its maximum, after which no leader can be elected (raftbank 0.2)."

    // Ledger.
    IdExpires "id-expires"
        "An id is forgotten after eight blocks, so that a late retry pays twice (SQS FIFO queues, Stripe: by design)."
    RepeatInBlockTwice "repeat-in-block-twice"
        "A request that occurs twice in a batch is executed twice."
    DuplicateSaysCommitted "duplicate-says-committed"
        "A duplicate is reported as committed although the original was refused."
    RetryForgetsLocalDate "retry-forgets-local-date"
        "A retry without a value date is not compared with the local day that its first attempt got."
    FundsOfBlockBefore "funds-of-block-before"
        "Funds are checked against the balance before the block."
    ZeroAccepted "zero-accepted"
        "An amount of 0 is accepted."
    RefusalByChance "refusal-by-chance"
        "Which of two errors is reported differs between nodes (Formance ledger #1565)."
    NonceNotVerified "nonce-not-verified"
        "The proof of work is not verified."
    PreviousNotVerified "previous-not-verified"
        "A block's previous hash is not verified."
    HashOmitsPrevious "hash-omits-previous"
        "The block hash omits the previous hash and the term."
    TimeGoesBack "time-goes-back"
        "Blocks carry the raw wall clock, so block time decreases when the clock is set back."
    IdsLostAtRestart "ids-lost-at-restart"
        "A restored state lacks the used ids, so that a retry pays twice (Formance ledger #1607)."
    LinkedKeepsFirstLeg "linked-keeps-first-leg"
        "A refused linked transfer keeps its first leg."
    VoidKeepsHold "void-keeps-hold"
        "A void finishes the hold without releasing its funds."
    ExpiryByClock "expiry-by-clock"
        "The leader expires holds by its own clock instead of the block time."
    ReversalNotCounted "reversal-not-counted"
        "Earlier refunds are ignored, so a payment can be refunded repeatedly."
    OverdraftOfAnotherAsset "overdraft-of-another-asset"
        "An overdraft limit in one asset is applied to an account in another: 5.00 euros become 500 ounces of gold."
    OwnFourEyes "own-four-eyes"
        "The author of a four-eyes hold can post it."
    // Node.
    StateNotChecked "state-not-checked"
        "A follower acknowledges a block without executing it, so a leader with a corrupt state commits (etcd 3.5)."
    WrongResultIgnored "wrong-result-ignored"
        "A node that cannot apply a committed block logs the error and continues (etcd 3.5)."
    LocalReads "local-reads"
        "A read is served from the local state of any node (etcd before 3.0, Consul by default)."
    AnyCommitAnswers "any-commit-answers"
        "A write is reported as committed because some record was committed at its index (Raft thesis §6.3)."
    AnswerBeforeCommit "answer-before-commit"
        "The leader responds as soon as it has proposed a write."
    NotExecutedLie "not-executed-lie"
        "A write that timed out is reported as not executed although it may still commit."
    CopiesForgotten "copies-forgotten"
        "A retry is reported as not executed although this node's log still has the first copy."
    OwnCopyIsDuplicate "own-copy-is-duplicate"
        "A node reports its own retransmission of a new request as the client's duplicate."
    RetryIsOwnCopy "retry-is-own-copy"
        "A node that forwards a retry twice takes the acknowledged original for its own copy, and reports it as new."
    RetryNewId "retry-new-id"
        "A retry carries a new id, so a lost response pays twice."
    PendingStays "pending-stays"
        "The pending balance still includes writes that are complete."
    IncarnationNotChecked "incarnation-not-checked"
        "A node that returns with an empty data directory is mistaken for its earlier incarnation."
    LateAnswerTaken "late-answer-taken"
        "A late response to a previous process is matched to a request of this process."
    GiveBackTrusted "give-back-trusted"
        "A write that one peer returned is reported as not executed although another copy is in flight."
    ClockNotCompared "clock-not-compared"
        "A leader stamps a block with a clock that has jumped, so the chain's time is permanently wrong."
    TimeNotChecked "time-not-checked"
        "A follower accepts a block whose time is years ahead."
    LeavesWithoutHandover "leaves-without-handover"
        "A leader stops without transferring leadership, so the cluster is unavailable for an election timeout."
    FrameTakenTwice "frame-taken-twice"
        "A frame that the network duplicates is accepted twice (snow has no replay protection)."
    RecordsNotChecked "records-not-checked"
        "A leader's records reach consensus unvalidated, so garbage ends a term (raftbank 0.2)."
    OutcastNotTold "outcast-not-told"
        "A member whose frames are rejected is not notified, and reports itself healthy."
    StalledLeaderStays "stalled-leader-stays"
        "A leader whose disk hangs keeps leading."
    YieldsWithoutQuorum "yields-without-quorum"
        "A leader whose disk hangs hands over although the other voters cannot elect a successor."
    YieldsToSlowDisk "yields-to-slow-disk"
        "A leader whose disk hangs hands over to followers whose disks are as slow."
    DisputeNotTold "dispute-not-told"
        "The cluster stalls on a disputed block, and no node reports it."

    // Store.
    ReplaySkipped "replay-skipped"
        "A restart skips committed blocks, so the node serves an older state than before."
    DamageTakenForTornTail "damage-taken-for-torn-tail"
        "Corruption in the middle of the log is truncated as a torn tail (Protocol-Aware Recovery, FAST'18)."
    MarkNotChecked "mark-not-checked"
        "A store that was rolled back, as by restoring a virtual machine's snapshot, is opened without an error."
    MembersNotMarked "members-not-marked"
        "A rollback of the peers' records goes unnoticed, so a member with a new disk is rejected."
    SyncDoesNothing "sync-does-nothing"
        "A sync writes but does not fsync (hiqlite #361)."
    ZerosOverTip "zeros-over-tip"
        "Zeros are written at an offset that was read a moment earlier, and so over sled's newest rows."
    DurableBeforeSync "durable-before-sync"
        "The driver reports a group as durable before its fsync completes."

    // Transactions and controls.
    TransactionKeepsStep "transaction-keeps-step"
        "A refused transaction keeps the effects of its first step."
    TransactionKeepsHoldId "transaction-keeps-hold-id"
        "A refused transaction keeps the ids of its holds, so a corrected one is refused too."
    StepRefundNotCounted "step-refund-not-counted"
        "The refund of a step or leg is not counted, so it can be refunded again."
    FrozenHoldPosted "frozen-hold-posted"
        "A hold is posted although its payer has been frozen since."
    ClosedPeriodIgnored "closed-period-ignored"
        "A payment is booked on the last day of the closed period."
    ControlsLostInSnapshot "controls-lost-in-snapshot"
        "A node that starts from a snapshot forgets frozen accounts and the closed period."

    // Wallets.
    EarlierSourceOverdraws "earlier-source-overdraws"
        "A draw uses the overdraft of an earlier source before it turns to the next."
    CaptureRefundNotUnderHold "capture-refund-not-under-hold"
        "The refund of one of several captures is not counted under its hold, whose id refunds it again."
    FourEyesHoldRaised "four-eyes-hold-raised"
        "A four-eyes hold is raised, so its approver releases more than was asked for."
    FrozenHoldExtended "frozen-hold-extended"
        "A hold is extended although its payer is frozen."
    LimitIgnored "limit-ignored"
        "A request's limit is ignored, so a token captures a hold that has grown beyond it."

    // Index.
    ForgottenId "forgotten-id"
        "A flush leaves request ids out of the index, so a late retry pays twice."
    StaleFilter "stale-filter"
        "A merged segment keeps the filter of its first input, so later ids look new."
    DroppedPosting "dropped-posting"
        "A posting is left out of an account's history."
    ChangeNotHandedOver "change-not-handed-over"
        "A change that the node applied is dropped on its way to the index, so a payment can be refunded twice."
    SnapshotOfAnotherHeight "snapshot-of-another-height"
        "A snapshot is trusted to have the height in its file name."
    StaleLookup "stale-lookup"
        "A batch is executed with a lookup that is older than the last eviction, so the evicted ids look new."

    // Pipelining.
    AnswerFromUncommitted "answer-from-uncommitted"
        "A request is reported as a duplicate, or its id as reused, because of a block that is still in flight."
    LaterTimeNotChecked "later-time-not-checked"
        "A follower checks the time of only the first uncommitted block in a message."
    OrphanKept "orphan-kept"
        "A deposed leader keeps a block in flight after its parent was replaced."
    ReplacedBlockKept "replaced-block-kept"
        "Executed blocks survive the truncation of the log, so their replacements are acknowledged unchecked."
    PipelinesTooEarly "pipelines-too-early"
        "A leader has several blocks in flight at a feature level whose binaries check the time of only one."
    PipelinesAcrossChange "pipelines-across-change"
        "A membership change or a level record is in flight together with other blocks."

    // Changes of the voters.
    SignersNotAsked "signers-not-asked"
        "A voter that was heard from recently is assumed to be able to sign a change."
    PreviousQuorumIgnored "previous-quorum-ignored"
        "A change is proposed if the resulting voters can commit it, although the previous ones cannot sign it."
    OnlyNewestHeadSigned "only-newest-head-signed"
        "The previous voters are asked to sign the leader's newest head, which a removed one may never get."
    FinalizeWhileUnsigned "finalize-while-unsigned"
        "The feature level is raised while a removed voter with an older binary has yet to sign."
    StopWithoutProof "stop-without-proof"
        "A removed node tells its operator to stop it while its signature is still needed."

    // The relay list.
    RelayEditOutranks "relay-edit-outranks"
        "A relay list that was set without a quorum outranks one that a quorum has stored."
    RelayListNotSynced "relay-list-not-synced"
        "A node acknowledges a relay list before it is on disk."
    MinorityConfirmsRelays "minority-confirms-relays"
        "A relay list is confirmed although only a minority has stored it."
    StoredCountsAsMoved "stored-counts-as-moved"
        "Former relays are given up once all members have the list, even if they cannot reach its relays."
    SeedDialledForever "seed-dialled-forever"
        "An address from the installation is still dialled after the cluster has left its relay."
    AnyRelayInjectsFaults "any-relay-injects-faults"
        "An unlisted relay, or that of a removed member, can partition the cluster."

    // Upgrades.
    FinalizeTooEarly "finalize-too-early"
        "The feature level is raised while a member still runs an older binary."
    LevelNotAnnounced "level-not-announced"
        "A member that was rolled back is sent blocks of a level that it does not support."

    // Answers.
    AnswerWithoutEffects "answer-without-effects"
        "A sweep that moved money is answered like a sweep of nothing."

    // Blinding.
    SeedReused "seed-reused"
        "A leader gives all its blocks one seed, so a receipt's salt opens an entry of another block."
    SeedNotBound "seed-not-bound"
        "A block is accepted with another seed or cursor than its header commits to."
    CursorNotChecked "cursor-not-checked"
        "A follower does not compare a block's backfill cursor, which a later replay trusts."
    MovementsNotChecked "movements-not-checked"
        "A follower does not compare a block's movement root, so a leader can forge receipts."
    BackfillSkipsLeaf "backfill-skips-leaf"
        "The backfill moves its cursor past a leaf that it leaves unblinded."

    // Fencing.
    CopyNotFenced "copy-not-fenced"
        "A node that lacks what its member has acknowledged is not fenced."
    CopyVotesUnchecked "copy-votes-unchecked"
        "A node votes and forwards requests before it has learned what its member has acknowledged."
    FencedInService "fenced-in-service"
        "The word of one peer or relay fences a node that works with a leader."
    FencedAfterKill "fenced-after-kill"
        "A restarted node takes its killed predecessor's connection for a running duplicate."
    PromiseNotDurable "promise-not-durable"
        "A node promises records that it has not synced, and is fenced after a power cut."

    // Forks.
    ForkNotSeen "fork-not-seen"
        "Two nodes that have committed different blocks go on working with each other."
    ForeignPromisesCount "foreign-promises-count"
        "A node believes the promises of a peer whose chain it has not compared, so a stray node fences a member."
    MemberTakenForClone "member-taken-for-clone"
        "A reverted quorum fences the intact member as a clone, and reports no fork."
    QuorumTakenForClones "quorum-taken-for-clones"
        "The intact member takes a reverted quorum for clones, and reports no fork."
    CloneRaisesFork "clone-raises-fork"
        "A clone of a member that is known to be on this chain is reported as a fork."
    IsolatedForkServes "isolated-fork-serves"
        "A forked node confirms its own payments again once it no longer hears the other side."

    // Malicious members, malicious clients and memory snapshots.
    DisputeIgnoresBytes "dispute-ignores-bytes"
        "A follower disputes a valid record because an invalid one had the same index and term."
    TableSaltPublished "table-salt-published"
        "The hash tables are salted with a number that appears in the chain."
    ReseedsOnlyWithoutLinks "reseeds-only-without-links"
        "A reverted machine reuses its nonces, because the link to its own relay has survived."

    // Operators' commands.
    VoterRecreatedFromCopy "voter-recreated-from-copy"
        "An old join file and a copy recreate a voter that has forgotten its promises."
    PromotesBeforeRemoval "promotes-before-removal"
        "A dead voter is removed only after its successor's promotion, so the quorum depends on the successor."
    HungVoterCounts "hung-voter-counts"
        "A voter that is in contact counts as working, although it stores nothing."
    DisksNotProbed "disks-not-probed"
        "A change of the voters relies on a member whose disk has hung since the last record."

    // Recovery.
    PromotedWithoutSignature "promoted-without-signature"
        "A learner that has just died becomes a voter, and the cluster tolerates one failure less."
    RepairNotAnchored "repair-not-anchored"
        "A range is rewritten with blocks that do not lead into the rest of the log."
    LastCopyDeleted "last-copy-deleted"
        "A rebuild deletes index files although the log's copy of their blocks is damaged."
    CopyTrusted "copy-trusted"
        "A copy of another member's files is adopted on its checksums alone."
    CopyNotSynced "copy-not-synced"
        "An adoption finishes before its seals are durable."
    FilterNotAudited "filter-not-audited"
        "The audit accepts a filter that hides an old id, which could then pay twice."
    PostingsNotAudited "postings-not-audited"
        "A verification passes although a past balance is wrong."
    SnapshotNotAudited "snapshot-not-audited"
        "The audit replays from a copied snapshot without checking it."

    // Conditional writes.
    ConditionIgnored "condition-ignored"
        "The leader executes a write with a revoked token."
    ConditionNotForwarded "condition-not-forwarded"
        "A follower forwards a write without its condition, so a gateway that was cut off pays with a revoked token."
    ConditionCheckedEarly "condition-checked-early"
        "A new leader checks a write's condition before it has applied its predecessor's blocks."

    // Attestations.
    AttestationNets "attestation-nets"
        "An attestation lets negative balances offset positive ones, and so understates what is owed."
    AttestationIgnoresUncommitted "attestation-ignores-uncommitted"
        "An attestation misses the blocks below it that are not committed yet."
    TotalsNotChecked "totals-not-checked"
        "A follower takes the leader's attested totals without comparing them."

    // Verification.
    CutTailVerifies "cut-tail-verifies"
        "A truncated chain still verifies."

    // Relay.
    TypoHeals "typo-heals"
        "An invalid partition command heals the current partition."
    PartitionLeaks "partition-leaks"
        "Frames that were in flight when a partition began are still delivered."
}
