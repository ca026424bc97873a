using System.Diagnostics;

namespace KvStore.Bench.Processes;

/// <summary>One short run of a command-line tool: exit code, standard output and wall time of the whole process.</summary>
internal sealed record CommandRun(int ExitCode, string Output, string Errors, TimeSpan Elapsed)
{
    /// <summary>Runs the tool to its end. Throws if the program does not exist, not for a bad exit code.</summary>
    public static async Task<CommandRun> RunAsync(
        string program, IEnumerable<string> arguments, CancellationToken cancellation, string? input = null)
    {
        var start = new ProcessStartInfo(program, arguments) { RedirectStandardOutput = true, RedirectStandardError = true };
        start.RedirectStandardInput = input is not null;
        long started = Stopwatch.GetTimestamp();
        using Process process = Process.Start(start) ?? throw new InvalidOperationException($"{program} did not start");
        Task<(string Output, string Errors)> text = process.ReadAllTextAsync(cancellation);
        if (input is not null)
        {
            await process.StandardInput.WriteLineAsync(input);
            process.StandardInput.Close();
        }
        await using (cancellation.Register(process.Kill))
            await process.WaitForExitAsync(CancellationToken.None);
        cancellation.ThrowIfCancellationRequested();
        TimeSpan elapsed = Stopwatch.GetElapsedTime(started);
        return new CommandRun(process.ExitCode, (await text).Output, (await text).Errors, elapsed);
    }

    /// <summary>Runs a program with its arguments.</summary>
    /// <exception cref="ServerStartException">It has failed.</exception>
    public static async Task RequireAsync(string[] command, CancellationToken cancellation = default)
    {
        CommandRun run = await RunAsync(command[0], command[1..], cancellation);
        if (run.ExitCode != 0)
            throw new ServerStartException($"{string.Join(' ', command)} ended with {run.ExitCode}: {run.Errors}");
    }
}
