using System.Globalization;
using System.Text;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Protocol.Services;

namespace KvStore.Daemon.Ctl.Services.Exec;

/// <summary>
/// Finds out from /proc whether a command is a `kvctl lock`, and whether that still waits. It looks through shells and
/// other kvctl processes. A server whose helper takes a lock in the background uses none. In doubt, a command uses
/// none.
/// </summary>
internal sealed class LockProbe
{
    private const int MaxDepth = 16;

    /// <summary>For the command line of each kvctl, the key of its lock.</summary>
    private readonly Dictionary<string, string?> _keys = [];

    public LockUse? Of(int pid, int depth = MaxDepth)
    {
        if (depth == 0 || ServiceProcess.TextOf($"/proc/{pid}/cmdline")?.Split('\0') is not [var name, .. var words])
            return null;
        switch (Path.GetFileName(name))
        {
            case "kvctl" when ChildrenOf(pid) is { } children:
                // It starts its guard only when it has the lock.
                var inner = children.Select(child => Of(child, depth - 1)).FirstOrDefault(use => use is not null);
                return inner ?? (KeyOf(words) is { } key ? new LockUse(key, IsWaiting: children is []) : null);
            case "kv-guard" or "sh" or "dash" or "bash" or "ash" or "ksh" or "zsh":
                return ChildrenOf(pid)?.FindAll(child => !ReadsPipe(child, pid)) is [var only]
                    ? Of(only, depth - 1)
                    : null;
            default:
                return null;
        }
    }

    /// <summary>Such a process only passes output on, as `tee` does.</summary>
    private static bool ReadsPipe(int child, int parent) =>
        InputOf(child) is { } input && input.StartsWith("pipe:", StringComparison.Ordinal) && input != InputOf(parent);

    private static string? InputOf(int pid) => Try(() => new FileInfo($"/proc/{pid}/fd/0").LinkTarget);

    private static List<int>? ChildrenOf(int pid) => Try(() => Directory.GetDirectories($"/proc/{pid}/task")
        .Select(thread => ServiceProcess.TextOf($"{thread}/children") ?? Gone(thread))
        .SelectMany(children => children.Split(' ', StringSplitOptions.RemoveEmptyEntries))
        .Select(child => int.Parse(child, CultureInfo.InvariantCulture)).ToList());

    /// <summary>A thread may end during the listing. If it still exists, the kernel does not list children.</summary>
    private static string Gone(string thread) => Directory.Exists(thread) ? throw new IOException() : "";

    private static T? Try<T>(Func<T?> read) where T : class
    {
        try
        {
            return read();
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }

    private string? KeyOf(string[] words)
    {
        string[] own = [.. words.TakeWhile(word => word != "--")];
        var line = string.Join('\0', own);
        if (_keys.TryGetValue(line, out var known)) return known;
        if (_keys.Count == MaxDepth) _keys.Clear();
        var parse = new CommandTree().Parse(RawArguments.MarkLiterals(own));
        return _keys[line] = parse is { Errors.Count: 0, CommandResult.Command: LockCommand or RunOnceCommand }
            ? $"'{ServiceStatus.Text(Encoding.UTF8.GetBytes(parse.GetRequiredValue<string>("KEY")))}'"
            : null;
    }
}
