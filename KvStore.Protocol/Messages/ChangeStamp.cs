using System.Globalization;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>
/// Marks each write of one manual command. A reader that finds this many keys with the id has the whole command, and
/// needs no clock to know that.
/// </summary>
/// <param name="Id">Twelve random hexadecimal digits.</param>
/// <param name="Keys">How many keys the command may write. It is never too low.</param>
internal readonly record struct ChangeStamp(string Id, int Keys)
{
    /// <summary>A larger command gets no stamp, because its undo must fit into memory.</summary>
    public const int MaxKeys = 100_000;

    public const string ExpectedId = "12 hexadecimal digits in lower case";

    private const int IdDigits = 12;

    /// <summary>Returns null for no keys, and for too many.</summary>
    public static ChangeStamp? For(int keys) => keys is > 0 and <= MaxKeys
        ? new ChangeStamp($"{Guid.NewGuid():N}"[..IdDigits], keys)
        : null;

    public static bool IsId(string text) => text.Length == IdDigits && text.All(char.IsAsciiHexDigitLower);

    /// <summary>Reads "ID:KEYS". Returns null for any other text.</summary>
    public static ChangeStamp? Parse(string text) =>
        text.Split(':') is [var id, [not '0', ..] and var count] && IsId(id) && count.All(char.IsAsciiDigit)
        && int.TryParse(count, CultureInfo.InvariantCulture, out var keys) && keys <= MaxKeys
            ? new ChangeStamp(id, keys)
            : null;

    /// <summary>Returns each key that the operations may change, once.</summary>
    public static ReadOnlyMemory<byte>[] KeysOf(IEnumerable<WriteOperation> operations) =>
    [
        .. operations.Where(operation => operation.ChangesRecord)
            .Select(operation => operation.Key).Distinct(KeyComparer.Instance),
    ];

    public override string ToString() => $"{Id}:{Keys}";
}
