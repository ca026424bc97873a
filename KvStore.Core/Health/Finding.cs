namespace KvStore.Core.Health;

/// <summary>One observation about a member's health.</summary>
/// <param name="What">A clause that follows the member's name: `is down`.</param>
/// <param name="Advice">What to do about it, as a sentence. Empty if there is nothing to do.</param>
internal sealed record Finding(HealthState State, string What, string Advice = "");
