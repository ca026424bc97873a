namespace KvStore.Tests.Simulation.Runs;

/// <summary>What an operator wants of the cluster.</summary>
internal enum MemberChange
{
    /// <summary>A new host becomes a member.</summary>
    Join = 1,
    Leave = 2,

    /// <summary>A new host takes the place of a member.</summary>
    Replace = 3,

    /// <summary>A member gets another weight.</summary>
    Rebalance = 4,

    /// <summary>Ends a change in progress.</summary>
    Cancel = 5,

    /// <summary>All members get one of two to four zones.</summary>
    Zones = 6,

    PreferZone = 7,
    Regroup = 8,

    /// <summary>The replicas of all members that are down move to the others.</summary>
    Rebuild = 9,
}

/// <summary>What a node has to do with a partition that moves.</summary>
internal enum MovePart
{
    /// <summary>It is to give its replica away.</summary>
    Source = 1,

    /// <summary>It is to get one.</summary>
    Target = 2,

    /// <summary>It leads the partition.</summary>
    Leader = 3,

    /// <summary>It leads partition 0, which has the record of the topology.</summary>
    Steward = 4,
}
