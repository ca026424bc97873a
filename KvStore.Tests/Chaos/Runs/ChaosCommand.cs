using System.Runtime.InteropServices;
using KvStore.Tests.Chaos.Locks;
using KvStore.Tests.Processes;

namespace KvStore.Tests.Chaos.Runs;

/// <summary>`chaos [--minutes N] [--seed S] ...`: faults on real processes in network namespaces, checked as the simulation is.</summary>
internal static class ChaosCommand
{
    /// <summary>Returns why this machine cannot run it, or null.</summary>
    public static string? BlockedReason() =>
        !File.Exists("/dev/net/tun") ? "there is no /dev/net/tun"
        : !File.Exists("/dev/loop-control") ? "there are no loop devices"
        : Sandbox.BlockedReason("nsenter", "mkfs.ext4", "umount", "fsfreeze", "flock", "cc");

    public static async Task<int> RunAsync(string[] arguments)
    {
        if (ChaosOptions.TryParse(arguments, out var options) is { } trouble)
        {
            await Console.Error.WriteLineAsync($"chaos: {trouble}\n{ChaosOptions.Usage}");
            return 2;
        }

        if (Sandbox.Inside is { } directory) return await RunInsideAsync(options, directory);
        if (BlockedReason() is { } blockedReason)
        {
            await Console.Error.WriteLineAsync($"chaos: {blockedReason}");
            return Sandbox.NotPermitted;
        }

        using var sandbox = new Sandbox("chaos");
        var status = sandbox.Run(arguments, Timeout.InfiniteTimeSpan);
        if (status != 0 || options.Keep) sandbox.KeepLogs($"out/chaos/seed{options.Seed}-{Environment.ProcessId}");
        return status;
    }

    private static async Task<int> RunInsideAsync(ChaosOptions options, string directory)
    {
        using var interrupt = PosixSignalRegistration.Create(PosixSignal.SIGINT, signal => signal.Cancel = true);
        var stop = Sandbox.Enter();
        if (options.Sequence == ChaosSequence.Locks) return await LockRun.RunAsync(options, directory, Console.Out, stop) ? 0 : 1;
        var report = await ChaosRun.RunAsync(options, directory, Console.Out, stop);
        Console.WriteLine(report.Text());
        return report.Violations.Count == 0 ? 0 : 1;
    }
}
