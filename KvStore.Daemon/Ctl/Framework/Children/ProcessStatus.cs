using System.Globalization;

namespace KvStore.Daemon.Ctl.Framework.Children;

/// <summary>The first fields of /proc/PID/stat.</summary>
/// <param name="Terminal">The controlling terminal, or 0.</param>
/// <param name="ForegroundGroup">The process group that gets the terminal's input and signals.</param>
internal readonly record struct ProcessStatus(int Pid, int Parent, int Group, int Session, int Terminal, int ForegroundGroup)
{
    public static ProcessStatus Own => Of(Environment.ProcessId) ?? default;

    public bool IsStopped { get; private init; }

    /// <summary>Whether it is a zombie.</summary>
    public bool HasEnded { get; private init; }

    /// <summary>When it began, in clock ticks since the boot.</summary>
    public long StartTicks { get; private init; }

    public bool HasTerminal => Terminal != 0;

    public bool IsInForeground => HasTerminal && Group == ForegroundGroup;

    /// <summary>Returns the children of this process, their children, and so on. Parents come first.</summary>
    /// <param name="sessions">If any are given, other sessions are left out, with their descendants.</param>
    public static List<int> Descendants(int[] sessions)
    {
        var children = Directory.EnumerateDirectories("/proc")
            .Select(path => int.TryParse(Path.GetFileName(path), NumberStyles.None, null, out var pid) ? Of(pid) : null)
            .OfType<ProcessStatus>().Where(process => sessions is [] || sessions.Contains(process.Session))
            .ToLookup(process => process.Parent, process => process.Pid);
        var found = children[Environment.ProcessId].ToList();
        for (var i = 0; i < found.Count; i++) found.AddRange(children[found[i]].Where(pid => pid != Environment.ProcessId));
        return found;
    }

    /// <summary>Null if the process has ended, or is hidden from this user.</summary>
    public static ProcessStatus? Of(int pid)
    {
        try
        {
            // The name stands in parentheses, and may contain any character.
            var text = File.ReadAllText($"/proc/{pid}/stat");
            if (text[(text.LastIndexOf(')') + 1)..].Split(' ', 22) is not
                [_, var state, var parent, var group, var session, var terminal, var foreground, .., var start, _])
                return null;
            return new(pid, Number(parent), Number(group), Number(session), Number(terminal), Number(foreground))
            {
                IsStopped = state == "T",
                HasEnded = state == "Z",
                StartTicks = long.Parse(start, CultureInfo.InvariantCulture),
            };
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return null;
        }

        static int Number(string text) => int.Parse(text, CultureInfo.InvariantCulture);
    }
}
