using System.CommandLine;
using System.CommandLine.Help;
using System.Text;
using KvStore.Daemon.Config;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Framework.Children;
using KvStore.Daemon.Ctl.Framework.Completion;
using KvStore.Daemon.Ctl.Framework.Help;
using KvStore.Daemon.Ctl.Framework.Input;
using KvStore.Daemon.Ctl.Framework.Output;
using KvStore.Daemon.Input;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl;

/// <summary>kvctl: from arguments to exit status.</summary>
internal static class CtlMain
{
    private const string CommandLineFile = "/proc/self/cmdline";

    // The runtime reads these two when the first socket is used; there is no other way to set them.
    private const string InlineCompletions = "DOTNET_SYSTEM_NET_SOCKETS_INLINE_COMPLETIONS";
    private const string SocketThreads = "DOTNET_SYSTEM_NET_SOCKETS_THREAD_COUNT";

    /// <summary>Whether this process was called as kvctl: through a link, a copy or any other way to name it.</summary>
    public static bool IsCalledByName()
    {
        var first = InputFile.ReadBytes(CommandLineFile).AsSpan();
        if (first.IndexOf((byte)0) is var end and >= 0) first = first[..end];
        return first[(first.LastIndexOf((byte)'/') + 1)..].StartsWith("kvctl"u8);
    }

    /// <summary>Runs kvctl on the process's own streams.</summary>
    /// <param name="args">The arguments after the program's name (and after `ctl`).</param>
    /// <returns>One of <see cref="ExitCode"/>.</returns>
    internal static int Run(string[] args)
    {
        var words = RawArguments.Restore(args, () => InputFile.ReadBytes(CommandLineFile));
        using var interrupt = new InterruptSignal();
        return interrupt.Finish(RunAsync(words, CtlStreams.OfProcess(), ConfigureSockets, interrupt.Token).GetAwaiter().GetResult());
    }

    /// <summary>Runs kvctl on given streams.</summary>
    /// <param name="words">Arguments as <see cref="RawArguments.Restore"/> gives them.</param>
    internal static Task<int> RunAsync(string[] words, CtlStreams streams, CancellationToken interrupted) => RunAsync(words, streams, _ => { }, interrupted);

    /// <param name="prepare">Is called before the command runs.</param>
    private static async Task<int> RunAsync(string[] words, CtlStreams streams, Action<CtlCommand> prepare, CancellationToken interrupted)
    {
        streams = streams with { Error = new MaskingWriter(streams.Error) };
        if (words is ["--version"]) words = ["version"];
        var tree = new CommandTree();
        if (words is [Offers.Verb, "--", .. var before, var typed])
        {
            var (lines, status) = await new Offers(streams, interrupted).ForAsync(tree.Root, before, typed);
            return Print(streams, lines, status);
        }

        var parse = Parse(tree, OptionValues.Bind(tree.Root, words, out var misused), out var child);
        if (misused is not null) return Refuse(streams, parse, misused);
        if (parse is { Action: HelpAction, CommandResult.Command: CtlCommand { WritesArguments: true } writer }
            && writer.Arguments.Any(a => parse.GetResult(a) is { Tokens.Count: > 0 }))
            return Refuse(streams, parse, "-h and --help ask for help, so nothing was changed; put -- before arguments that begin with -");
        if (parse.Action is HelpAction || parse is { CommandResult.Command: not CtlCommand, UnmatchedTokens.Count: 0 })
        {
            var topic = (ToolCommand)parse.CommandResult.Command;
            return Print(streams, topic == tree.Root ? HelpText.Overview(topic, CommandTree.Everyday) : HelpText.Of(topic));
        }

        if (CommandLine.Complaint(parse) is { } error) return Refuse(streams, parse, error);
        var command = (CtlCommand)parse.CommandResult.Command;
        prepare(command);
        try
        {
            var environment = command.UsesCluster ? streams.Environment : WithoutEmpty(streams.Environment);
            var settings = tree.Global.Read(parse, environment, command.IsForOwnNode(parse));
            if (settings.Trace && !command.KnowsTrace) throw new UsageException("--trace works with put, get, delete and add");
            if (child is { Words: [] }) throw new UsageException("a command must follow --");
            var origin = settings.IsProgram && command.ServesPrograms ? WriteOrigin.Program : command.OriginOf(parse);
            if (!command.FindsProgramItself) child = child?.Checked(streams.Environment);
            settings = settings with { Child = child, WriteOrigin = origin };
            var context = new CtlContext(streams, settings, endsUnread: true, interrupted);
            await IgnoredCluster.CheckAsync(context);
            using var watchdog = child is null ? null : new WatchdogFeeder(streams.Environment);
            return Deliver(streams, await RunAsync(command, parse, context));
        }
        catch (UsageException e)
        {
            return Refuse(streams, parse, e.Message);
        }
        catch (CannotRunException e)
        {
            streams.Error.WriteLine($"kvctl: {RawArguments.Printable(e.Message)}");
            return e.Code;
        }
        catch (OutputClosedException)
        {
            return ExitCode.Done;
        }
        catch (OperationCanceledException) when (interrupted.IsCancellationRequested)
        {
            return command.IsService ? ExitCode.ByInterruption : ExitCode.Interrupted;
        }
        catch (Exception e)
        {
            // Whatever it is, a script gets one line and a status, not a stack trace.
            streams.Error.WriteLine($"kvctl: {(e is IOException ? "" : $"unexpected {e.GetType().Name}: ")}{RawArguments.Printable(e.Message)}");
            return command.CodeOfFailure(ExitCode.Unclassified);
        }
    }

    private static Func<string, string?> WithoutEmpty(Func<string, string?> environment) =>
        name => environment(name) is { Length: > 0 } value ? value : null;

    private static void ConfigureSockets(CtlCommand command)
    {
        // An answer is handled on the thread that waits for sockets, without waking another one. Nothing there may block.
        Environment.SetEnvironmentVariable(InlineCompletions, "1");

        // The runtime would then start one such thread for each core.
        if (!command.NeedsThroughput) Environment.SetEnvironmentVariable(SocketThreads, "1");
    }

    /// <param name="child">The words after `--`, if the command runs them. The parser never sees them.</param>
    private static ParseResult Parse(CommandTree tree, string[] words, out ChildCommand? child)
    {
        var parse = tree.Parse(RawArguments.MarkLiterals(words));
        var dashes = Array.IndexOf(words, "--");
        child = dashes >= 0 && parse.CommandResult.Command is ToolCommand { ChildUsage.Length: > 0 } ? new ChildCommand(words[(dashes + 1)..]) : null;
        return child is null ? parse : tree.Parse(RawArguments.MarkLiterals(words[..dashes]));
    }

    private static async Task<int> RunAsync(CtlCommand command, ParseResult parse, CtlContext context)
    {
        try
        {
            var code = await command.RunAsync(parse, context);
            if (context.Settings.Doubts is []) return code;

            // A plan is shown, and then ends as its command would.
            context.ToTheEnd().Flush();
            Doubt.Refuse(null, context);
            return code;
        }
        catch (KvException) when (command.IsService && context.Interrupted.IsCancellationRequested)
        {
            return ExitCode.ByInterruption;
        }
        catch (KvException failure)
        {
            return context.Fail(command.ErrorOf(failure), context.Key);
        }
    }

    private static int Print(CtlStreams streams, string text, int code = ExitCode.Done)
    {
        streams.Out.Write(Encoding.UTF8.GetBytes(text));
        return Deliver(streams, code);
    }

    /// <summary>Flushes the output. A failed request takes precedence over a failed flush, because a script must learn that a write failed.</summary>
    private static int Deliver(CtlStreams streams, int code)
    {
        try
        {
            streams.Out.Flush();
            return code;
        }
        catch (OutputClosedException)
        {
            return code;
        }
        catch (IOException e)
        {
            streams.Error.WriteLine($"kvctl: {e.Message}");
            return code == ExitCode.Done ? ExitCode.Unclassified : code;
        }
    }

    private static int Refuse(CtlStreams streams, ParseResult parse, string message)
    {
        streams.Error.WriteLine($"kvctl: {CommandLine.Printable(message, parse)}");
        streams.Error.WriteLine($"See '{PathOf(parse.CommandResult.Command)} --help'.");
        if (parse.CommandResult.Command is not CtlCommand command) return ExitCode.Usage;
        command.OnRefused(parse, streams.Error.WriteLine);
        return command.CodeOfFailure(ExitCode.Usage);
    }

    private static string PathOf(Command command) =>
        command.Parents.FirstOrDefault() is Command parent ? $"{PathOf(parent)} {command.Name}" : command.Name;
}
