using System.Text;
using System.Text.Json;
using KvStore.Daemon.Ctl;
using KvStore.Daemon.Ctl.Framework.Output;

namespace KvStore.Tests.Daemon.Ctl;

/// <summary>One run of kvctl inside the test process, and what came of it.</summary>
internal sealed record CtlRun(int Code, byte[] OutBytes, string Error)
{
    public string Out => Encoding.UTF8.GetString(OutBytes);

    /// <summary>The documents printed, one for each line.</summary>
    public JsonElement[] Documents => [.. Out.Split('\n', StringSplitOptions.RemoveEmptyEntries).Select(line => JsonElement.Parse(line))];

    public JsonElement Document => Documents.Single();

    public static Task<CtlRun> OfAsync(params string[] words) => OfAsync(words, []);

    /// <summary>Against one node, with an ample deadline.</summary>
    public static Task<CtlRun> AtAsync(ScriptedNode node, params string[] words) => OfAsync(["--endpoints", node.Address, "--timeout", "30s", .. words], []);

    /// <param name="answer">What the user types on a terminal. Null runs without one.</param>
    public static Task<CtlRun> AnsweringAsync(string? answer, string[] words, Dictionary<string, string> environment) =>
        OfAsync(
            [.. words, "--timeout", "30s"], environment, Encoding.UTF8.GetBytes(answer ?? ""),
            isTerminal: answer is not null, errorIsTerminal: answer is not null);

    public static async Task<CtlRun> OfAsync(
        string[] words, Dictionary<string, string> environment, byte[]? input = null, bool isTerminal = false, bool outIsTerminal = false,
        bool errorIsTerminal = false, TimeSpan clockAhead = default, CancellationToken interrupted = default)
    {
        using var output = new MemoryStream();
        var error = new StringWriter { NewLine = "\n" };
        var streams = new CtlStreams
        {
            Out = output,
            Error = error,
            OpenInput = () => new MemoryStream(input ?? []),
            InIsTerminal = isTerminal,
            OutIsTerminal = outIsTerminal,
            ErrorIsTerminal = errorIsTerminal,
            Environment = name => environment.GetValueOrDefault(name),
            Time = new TimeWithoutPauses(clockAhead),
        };
        var code = await CtlMain.RunAsync(words, streams, interrupted);
        return new CtlRun(code, output.ToArray(), error.ToString());
    }

    /// <summary>kvctl may wait for minutes before it tries again.</summary>
    private sealed class TimeWithoutPauses(TimeSpan ahead) : TimeProvider
    {
        public override DateTimeOffset GetUtcNow() => base.GetUtcNow() + ahead;

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
            base.CreateTimer(callback, state, TimeSpan.Zero, period);
    }
}
