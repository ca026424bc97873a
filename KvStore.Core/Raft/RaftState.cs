using KvStore.Core.Primitives;

namespace KvStore.Core.Raft;

/// <summary>What a replica knows about itself and its group: term, vote, role, leader and configuration.</summary>
internal sealed class RaftState
{
    public RaftState(ReplicaId self, RaftConfiguration configuration, HardState hardState, Term lastLogTerm)
    {
        Self = self;
        Configuration = configuration;

        // Entries can reach the disk just before their hard state. They prove that the term began, and that no vote in it was sent.
        DurableTerm = hardState.Term;
        Term = hardState.Term < lastLogTerm ? lastLogTerm : hardState.Term;
        Vote = Term == hardState.Term ? hardState.Vote : ReplicaId.None;
        Role = RoleAtRest;
    }

    public ReplicaId Self { get; }

    public RaftConfiguration Configuration { get; set; }

    public Term Term { get; private set; }

    public ReplicaId Vote { get; set; }

    /// <summary>The newest term that is durable.</summary>
    public Term DurableTerm { get; set; }

    public RaftRole Role { get; set; }

    public ReplicaId Leader { get; set; }

    public bool LeaderAlive { get; set; }

    /// <summary>How long a majority needs for a sync, as the driver estimates it.</summary>
    public int SyncDelayMs { get; set; }

    /// <summary>If false, this replica does not campaign.</summary>
    public bool MayLead { get; set; } = true;

    public bool Leads => Role == RaftRole.Leader;

    public bool Campaigns => Role is RaftRole.PreCandidate or RaftRole.Candidate;

    public RaftRole RoleAtRest => Configuration.IsVoter(Self) ? RaftRole.Follower : RaftRole.Learner;

    public bool IsLed => Leads || LeaderAlive;

    /// <summary>Every message names the sender's term. If the term is not durable, a crash could take it back, so the message must wait.</summary>
    public bool AfterTermDurable => DurableTerm != Term;

    public void EnterTerm(Term term, ReplicaId vote)
    {
        Term = term;
        Vote = vote;
        Leader = ReplicaId.None;
        LeaderAlive = false;
    }
}
