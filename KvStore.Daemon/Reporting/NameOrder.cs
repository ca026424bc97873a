namespace KvStore.Daemon.Reporting;

/// <summary>Sorts the names of nodes for tables, with n9 before n10.</summary>
internal static class NameOrder
{
    private static readonly char[] s_digits = [.. "0123456789"];

    public static Comparer<string> Instance { get; } = Comparer<string>.Create((a, b) => string.CompareOrdinal(Padded(a), Padded(b)));

    private static string Padded(string name)
    {
        var stem = name.TrimEnd(s_digits);
        return stem + name[stem.Length..].PadLeft(20);
    }
}
