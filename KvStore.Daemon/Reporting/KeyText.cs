using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Reporting;

/// <summary>Keys and values for people: as they are where that is readable, and otherwise as \xNN.</summary>
internal static class KeyText
{
    /// <summary>Inside a sentence or a table: always one line.</summary>
    public static string Display(ReadOnlySpan<byte> key) => Utf8Text.Display(key);

    /// <summary>A value that stands alone on a terminal. Its tabs and line ends stay.</summary>
    public static string DisplayLines(ReadOnlySpan<byte> value) => Utf8Text.Display(value, keepsLines: true);
}
