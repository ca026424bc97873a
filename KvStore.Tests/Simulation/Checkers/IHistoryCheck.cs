namespace KvStore.Tests.Simulation.Checkers;

/// <summary>One guarantee of the contract, checked on what clients saw.</summary>
internal interface IHistoryCheck
{
    /// <summary>Lower case, with dashes.</summary>
    string Name { get; }

    /// <summary>Returns a description of each violation.</summary>
    IEnumerable<string> Check(ObservedHistory history);
}
