using System.Collections;
using System.Diagnostics;
using System.Text;

namespace KvStore.Daemon.Config;

/// <summary>
/// The environment that this process was started with, which is the one for its children. The process sets variables
/// for its own runtime that would break TLS in a child. So BannedSymbols.txt forbids the runtime's ways to start one.
/// </summary>
internal static class ChildEnvironment
{
    private static readonly Lazy<List<byte[]>> s_original = new(Original);

    /// <summary>Call it at the start: after a change of the user, the kernel no longer shows the environment.</summary>
    public static void Capture() => _ = s_original.Value;

    /// <summary>Returns a new list of NAME=VALUE.</summary>
    public static List<byte[]> Variables() => [.. s_original.Value];

    /// <summary>Starts a program whose three standard streams are pipes. Its variables must be UTF-8.</summary>
    /// <param name="change">Adds or removes variables.</param>
    /// <exception cref="System.ComponentModel.Win32Exception">It cannot be started.</exception>
    public static Process Start(
        string program, IEnumerable<string> arguments, Action<IDictionary<string, string?>>? change = null)
    {
        var start = new ProcessStartInfo(program, arguments)
        {
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };
        start.Environment.Clear();
        foreach (var variable in s_original.Value)
        {
            if (Encoding.UTF8.GetString(variable).Split('=', 2) is [var name, var value])
                start.Environment.TryAdd(name, value);
        }

        change?.Invoke(start.Environment);
#pragma warning disable RS0030 // This is the one permitted call.
        return Process.Start(start)!;
#pragma warning restore RS0030
    }

    /// <summary>Splits /proc/self/cmdline or /proc/self/environ, which keep the bytes from the start.</summary>
    public static List<byte[]> OwnStrings(string file)
    {
        var bytes = InputFile.ReadBytes($"/proc/self/{file}");
        var strings = new List<byte[]>();
        foreach (var range in bytes.AsSpan().Split((byte)0)) strings.Add(bytes[range]);
        strings.RemoveAt(strings.Count - 1);
        return strings;
    }

    private static List<byte[]> Original()
    {
        try
        {
            return OwnStrings("environ");
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // An executable with file capabilities may not read it.
            var variables = Environment.GetEnvironmentVariables().Cast<DictionaryEntry>();
            return [.. variables.Select(variable => Encoding.UTF8.GetBytes($"{variable.Key}={variable.Value}"))];
        }
    }
}
