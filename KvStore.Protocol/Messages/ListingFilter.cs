using System.Text;

namespace KvStore.Protocol.Messages;

/// <summary>Selects the keys of a listing. Both parts apply to the rest of a key, behind the scan's prefix.</summary>
/// <param name="Delimiter">Of the keys that are equal up to it, only the first is listed. Empty = none.</param>
/// <param name="Part">Only keys that contain this text are listed. Case does not matter. Empty = all.</param>
internal sealed record ListingFilter(ReadOnlyMemory<byte> Delimiter = default, ReadOnlyMemory<byte> Part = default)
{
    private readonly string _part = Encoding.UTF8.GetString(Part.Span);

    public bool ListsAll => Delimiter.IsEmpty && Part.IsEmpty;

    public bool Admits(ReadOnlySpan<byte> key, int prefixBytes) => _part is ""
        || Encoding.UTF8.GetString(key[prefixBytes..]).Contains(_part, StringComparison.OrdinalIgnoreCase);

    /// <summary>Returns the key up to the end of its first delimiter. Empty if it has none.</summary>
    public ReadOnlySpan<byte> CommonPrefixOf(ReadOnlySpan<byte> key, int prefixBytes) =>
        !Delimiter.IsEmpty && key[prefixBytes..].IndexOf(Delimiter.Span) is >= 0 and var at
            ? key[..(prefixBytes + at + Delimiter.Length)]
            : default;
}
