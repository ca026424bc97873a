namespace KvStore.Tests.Chaos.Nodes;

/// <summary>The processors that a node sees, and the event loops that it must then have.</summary>
internal readonly record struct HostSize(int Processors, int Loops)
{
    /// <summary>Unlike most of the runtime's variables, this one is decimal.</summary>
    public const string Variable = "DOTNET_PROCESSOR_COUNT";

    private static readonly HostSize[] s_all = [new(16, 4), new(1, 1), new(64, 16)];

    /// <param name="number">The node's number, from 1.</param>
    public static HostSize Of(int number) => s_all[(number - 1) % s_all.Length];

    /// <summary>Returns a shell command that prints how many loops a process has, by the names of its threads.</summary>
    public static string CountLoops(string pid) => $"grep -hs '^loop-' /proc/{pid}/task/*/comm | sort -u | wc -l";
}
