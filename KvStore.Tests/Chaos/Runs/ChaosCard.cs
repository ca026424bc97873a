using System.Globalization;

namespace KvStore.Tests.Chaos.Runs;

/// <summary>One kind of fault that a run may bring, as the command names it: <c>slow-disk</c>, or <c>slow-disk:4000</c>.</summary>
/// <param name="Amount">What is drawn for <see cref="ChaosFault.Amount"/> otherwise; null: it is drawn.</param>
internal readonly record struct ChaosCard(ChaosFaultKind Kind, int? Amount = null)
{
    public static IReadOnlyList<ChaosCard> All { get; } =
        [.. Enum.GetValues<ChaosFaultKind>().Where(kind => !new ChaosFault(kind, 0, 0, 0).IsStrike).Select(kind => new ChaosCard(kind))];

    /// <returns>What is wrong with the text; null if nothing.</returns>
    public static string? TryParse(string text, out ChaosCard card)
    {
        card = default;
        var parts = text.Split(':');
        var known = All.Where(each => each.ToString() == parts[0]).ToList();
        if (known.Count == 0) return $"{parts[0]} is no kind of fault; there are {string.Join(", ", All)}";
        card = known[0];
        if (parts.Length == 1) return null;
        if (parts.Length > 2 || !int.TryParse(parts[1], NumberStyles.None, CultureInfo.InvariantCulture, out var amount))
            return $"{text}: behind the colon stands one number";
        card = card with { Amount = amount };
        return null;
    }

    public override string ToString() => string.Create(CultureInfo.InvariantCulture, $"{ChaosFault.NameOf(Kind)}{(Amount is null ? "" : $":{Amount}")}");
}
