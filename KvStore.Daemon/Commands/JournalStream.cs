using KvStore.Daemon.Ctl.Framework.Output;

namespace KvStore.Daemon.Commands;

/// <summary>
/// systemd sets JOURNAL_STREAM to the device and inode of the stream that leads to the journal (systemd.exec(5)). Every process below a service
/// inherits the variable, also one whose output goes elsewhere.
/// </summary>
internal static class JournalStream
{
    private const int StandardError = 2;

    public static bool IsStandardError => Environment.GetEnvironmentVariable("JOURNAL_STREAM") is { } stream && stream == NameOf(StandardError);

    /// <summary>"DEVICE:INODE" in decimal; null if the descriptor is closed.</summary>
    internal static string? NameOf(int descriptor) => DescriptorStatus.Of(descriptor)?.Name;
}
