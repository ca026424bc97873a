using System.IO.Pipes;
using System.Runtime.InteropServices;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Reporting;
using static KvStore.Daemon.Ctl.Framework.Children.ProcessSyscalls;

namespace KvStore.Daemon.Ctl.Framework.Children;

/// <summary>
/// Runs a short command beside a <see cref="ChildProcess"/>, under a <see cref="Guard"/> of its own. It has no input
/// and
/// no output, and gets none of kvctl's signals. Its descendants are killed as soon as it ends.
/// </summary>
internal static class BriefProcess
{
    private const int KeptErrorBytes = 300;

    /// <returns>
    /// How it has ended, and the last line of its errors. A timeout and a cancellation count as expired.
    /// </returns>
    /// <exception cref="IOException">It cannot be started.</exception>
    public static async Task<(ChildExit Exit, string Errors)> RunAsync(
        IReadOnlyList<string> words, List<byte[]> variables, TimeSpan timeout, CancellationToken cancellation)
    {
        using var errors = new AnonymousPipeServerStream(PipeDirection.In);
        var (channel, guardsEnd) = GuardChannel.Pair();
        using (channel)
        {
            int guard;
            using (guardsEnd)
            using (errors.ClientSafePipeHandle)
                guard = Start(words, variables, guardsEnd, timeout, errors.ClientSafePipeHandle);
            var reading = LastLineAsync(errors);
            await using var killing = cancellation.Register(() => Kill(channel));
            var report = await Task.Factory.StartNew(
                () => AwaitReport(channel, guard), default, TaskCreationOptions.LongRunning, TaskScheduler.Default);
            return report.Kind switch
            {
                GuardMessageKind.Ended or GuardMessageKind.EndedEarly =>
                    (ChildExit.OfWaitStatus((int)report.Value), await reading),
                GuardMessageKind.Expired => (ChildExit.Killed with { IsExpired = true }, await reading),
                GuardMessageKind.NotStarted => throw new IOException(Marshal.GetPInvokeErrorMessage((int)report.Value)),

                // The guard was killed, so a descendant may keep the pipe open.
                _ => (ChildExit.Killed, ""),
            };
        }
    }

    private static int Start(
        IReadOnlyList<string> words, List<byte[]> variables, GuardChannel channel, TimeSpan timeout, SafeHandle errors)
    {
        using var nothing = File.OpenHandle("/dev/null", FileMode.Open, FileAccess.ReadWrite, FileShare.ReadWrite);
        var (empty, pipe) = ((int)nothing.DangerousGetHandle(), (int)errors.DangerousGetHandle());
        var deadlineNs = BootTimeNs() + (long)timeout.TotalNanoseconds;
        var spawn = Guard.For(
            [.. words.Select(RawArguments.ToBytes)], variables, channel, deadlineNs, (empty, 0), (empty, 1), (pipe, 2));
        return spawn.Start(out var guard) is var error and not 0
            ? throw new IOException(Marshal.GetPInvokeErrorMessage(error))
            : guard;
    }

    private static void Kill(GuardChannel channel) => channel.Send(new GuardMessage(GuardMessageKind.Deadline, 0));

    private static GuardMessage AwaitReport(GuardChannel channel, int guard)
    {
        GuardMessage report;
        while (!(report = channel.Receive(waits: true)!.Value).IsLast)
            if (report.Kind == GuardMessageKind.CommandEnded) Kill(channel);
        while (Wait(guard, out _, 0) < 0 && Marshal.GetLastPInvokeError() == InterruptedCall) continue;
        return report;
    }

    /// <summary>A program such as curl shows its progress first.</summary>
    private static async Task<string> LastLineAsync(Stream errors)
    {
        var (tail, buffer) = (Array.Empty<byte>(), new byte[4 << 10]);
        while (await errors.ReadAsync(buffer) is > 0 and var count)
            tail = [.. tail.AsSpan(Math.Max(0, tail.Length - KeptErrorBytes)), .. buffer.AsSpan(0, count)];
        var text = tail.AsSpan(Math.Max(0, tail.Length - KeptErrorBytes)).TrimEnd("\r\n"u8);
        return KeyText.Display(text[(text.LastIndexOfAny("\r\n"u8) + 1)..]);
    }
}
