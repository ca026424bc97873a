using System.Text;
using KvStore.Daemon.Input;
using KvStore.Daemon.Reporting;

namespace KvStore.Daemon.Ctl.Framework.Output;

/// <summary>
/// The outside world as one invocation of kvctl sees it. Results are bytes on <see cref="Out"/> and nothing else goes there; messages go to
/// <see cref="Error"/>.
/// </summary>
internal sealed record CtlStreams
{
    /// <summary>Standard output, buffered; flushed by the caller at the end and whenever a reader may be waiting.</summary>
    public required Stream Out { get; init; }

    public required TextWriter Error { get; init; }

    public required Func<Stream> OpenInput { get; init; }

    public required Func<string, string?> Environment { get; init; }

    /// <summary>Returns a token that is cancelled when the reader of <see cref="Out"/> closes it, even if nothing is written.</summary>
    public Func<CancellationToken> WhenOutCloses { get; init; } = () => CancellationToken.None;

    /// <summary>Tells where standard output (1) or standard error (2) leads. Null if that is unknown.</summary>
    public Func<int, DescriptorStatus?> StatusOf { get; init; } = _ => null;

    /// <summary>The clock for pauses between attempts.</summary>
    public TimeProvider Time { get; init; } = TimeProvider.System;

    /// <summary>Columns and rows of the terminal.</summary>
    public Func<(int Columns, int Rows)> ScreenSize { get; init; } = () => (HumanText.Columns, 24);

    /// <summary>Waits for a key on the terminal, and does not show it.</summary>
    public Func<char> ReadKey { get; init; } = () => default;

    public bool InIsTerminal { get; init; }

    public bool OutIsTerminal { get; init; }

    public bool ErrorIsTerminal { get; init; }

    /// <summary>The streams of this process.</summary>
    public static CtlStreams OfProcess() => new()
    {
        Out = new DescriptorStream(StandardDescriptors.OrInvalid(1)),
        WhenOutCloses = () => DescriptorStream.WhenClosed(StandardDescriptors.OrInvalid(1)),
        StatusOf = DescriptorStatus.Of,
        // Closed or on a full disk, it must not cost the exit status. Progress bars are written by threads of their own.
        Error = TextWriter.Synchronized(
            new StreamWriter(new DescriptorStream(StandardDescriptors.OrInvalid(2), dispensable: true), new UTF8Encoding(false), 1024) { AutoFlush = true }),
        OpenInput = () => StandardDescriptors.WasClosed(0)
            ? throw new UsageException("standard input is closed, and this command reads it: give it a file or a pipe")
            : Console.OpenStandardInput(),
        Environment = System.Environment.GetEnvironmentVariable,
        // A terminal whose size was never set reports 0.
        ScreenSize = () => Console.WindowWidth > 0 && Console.WindowHeight > 0 ? (Console.WindowWidth, Console.WindowHeight) : (HumanText.Columns, 24),
        ReadKey = () => Console.ReadKey(intercept: true).KeyChar,
        InIsTerminal = !Console.IsInputRedirected,
        OutIsTerminal = !Console.IsOutputRedirected,
        ErrorIsTerminal = !Console.IsErrorRedirected,
    };
}
