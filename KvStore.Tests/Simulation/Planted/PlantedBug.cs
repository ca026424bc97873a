namespace KvStore.Tests.Simulation.Planted;

/// <summary>
/// A mistake that a developer could make in the product, and that the simulation must find: it measures the checkers, not the product.
/// </summary>
/// <param name="Name">Lower case, with dashes.</param>
/// <param name="Breaks">The guarantee that it breaks, for the table.</param>
/// <param name="Edits">What it changes.</param>
internal sealed record PlantedBug(string Name, string Breaks, params PlantedEdit[] Edits)
{
    /// <summary>
    /// What is so rare that no seed finds it soon has a story of its own: a part of the full name of the tests that tell it. Null: seeds find it.
    /// </summary>
    public string? Story { get; init; }

    /// <summary>Where the range of seeds begins that can find it, such as those with etcd clients.</summary>
    public ulong SeedRange { get; init; }

    /// <summary>The name as an identifier of C#.</summary>
    public string Identifier => string.Concat(Name.Split('-').Select(word => char.ToUpperInvariant(word[0]) + word[1..]));

    public override string ToString() => Name;
}
