using System.Diagnostics;
using System.Text;
using System.Text.Json;

namespace KvStore.Tests.Processes;

/// <summary>The result of one run of a program.</summary>
internal sealed record ProcessResult(int ExitCode, string Out, string Error)
{
    public JsonElement Json => Parsed(Out);

    /// <summary>The last JSON document. Long-running commands print others before it.</summary>
    public JsonElement Last => Parsed(Out.TrimEnd('\n').Split('\n')[^1]);

    private static JsonElement Parsed(string text)
    {
        using var document = JsonDocument.Parse(text);
        return document.RootElement.Clone();
    }

    public override string ToString() => $"exit {ExitCode}\nstdout: {Out}\nstderr: {Error}";
}

/// <summary>Runs a program to its end. <see cref="BackgroundProcess"/> runs one beside a test.</summary>
internal sealed class ProcessRunner(string program, params string[] arguments)
{
    public string Directory { get; init; } = "";

    /// <summary>Changes of the environment. Null removes a variable.</summary>
    public Dictionary<string, string?> Variables { get; init; } = [];

    public byte[]? Input { get; init; }

    public TimeSpan Timeout { get; init; } = TimeSpan.FromMinutes(10);

    /// <summary>Returns the output.</summary>
    /// <exception cref="InvalidOperationException">The exit status is not 0.</exception>
    public string Output() => Run() is var result && result.ExitCode == 0
        ? result.Out
        : throw new InvalidOperationException($"{this} has failed: {result}");

    /// <exception cref="TimeoutException">The program was killed, or a child has kept its output open.</exception>
    public ProcessResult Run()
    {
        var start = new ProcessStartInfo(program, arguments)
        {
            WorkingDirectory = Directory,
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
            StandardOutputEncoding = Encoding.UTF8,

            // A build node that lingers would keep the pipes open.
            Environment = { ["MSBUILDDISABLENODEREUSE"] = "1" },
        };
        foreach (var (name, value) in Variables) start.Environment[name] = value;
        using var process = Process.Start(start)!;
        var text = process.ReadAllTextAsync();
        if (Input is { Length: > 0 }) process.StandardInput.BaseStream.Write(Input);
        process.StandardInput.Close();
        try
        {
            if (!process.WaitForExit(Timeout) || !text.Wait(Timeout))
                throw new TimeoutException($"not within {Timeout}");
            Harness.CpuLedger.CollectChildren();
            return new ProcessResult(process.ExitCode, text.Result.StandardOutput, text.Result.StandardError);
        }
        catch (Exception failure) when (failure is TimeoutException or ThreadInterruptedException)
        {
            process.Kill(entireProcessTree: true);
            throw new TimeoutException($"this command has not ended: {this}", failure);
        }
    }

    public override string ToString() => string.Join(' ', [program, .. arguments]);
}
