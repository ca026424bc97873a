using System.CommandLine;
using System.Runtime.InteropServices;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Framework.Children;
using KvStore.Daemon.Ctl.Framework.Input;
using KvStore.Daemon.Ctl.Shared.Documents;
using KvStore.Daemon.Ctl.Shared.Plans;
using KvStore.Daemon.Input;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Data;

/// <summary>`edit KEY`: opens a value in the user's editor, and saves it unless the key has changed meanwhile.</summary>
internal sealed class EditCommand : CtlCommand
{
    /// <summary>The launcher of a graphical editor takes up to this long to hand the file over.</summary>
    private static readonly TimeSpan s_immediateReturn = TimeSpan.FromSeconds(2);

    private readonly Argument<string> _key = Symbols.Name("KEY", "key to edit or create");
    private readonly Option<bool> _force =
        Symbols.Flag("--force",
            "do not ask before saving an empty file, broken JSON, or clear text that replaces ciphertext");
    private readonly PlanOptions _plan = new();

    public EditCommand() : base("edit", "edit a value in your editor", "kvctl edit '{shop}/config/limits.json'")
    {
        Arguments.Add(_key);
        AddOptions(_force, _plan.Diff, _plan.ShowSecrets);
    }

    private static ReadOnlySpan<byte> Blanks => " \t\r\n"u8;

    public override string Details =>
        "It runs VISUAL, EDITOR or vi. The record keeps its expiry, and the presence or absence of a final line feed. "
        + "If the key changes meanwhile, or the write fails, your text stays in a private file.";

    public override WriteOrigin OriginOf(ParseResult parse) => WriteOrigin.Manual() with { Stamp = ChangeStamp.For(keys: 1) };

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var key = RawArguments.ToBytes(parse.GetRequiredValue(_key));
        await using var client = await context.ConnectAsync();
        var stored = await client.GetAsync(key.AsMemory(), ReadOptions.Quorum, context.Interrupted);
        if (stored.Lease != 0) throw new UsageException("the record has a lease, so it belongs to a running program. 'kvctl put' would replace it");
        if (stored.Value.Span.Contains((byte)0))
            throw new UsageException("the value is binary: change it with 'kvctl put KEY - < FILE'");
        var plan = new KeyPlan(_plan.DetailOf(parse, context));
        plan.Add(key, stored);

        // A hangup must not leave the value behind in a file.
        var hangup = new CancellationTokenSource();
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(context.Interrupted, hangup.Token);
        using var registration = PosixSignalRegistration.Create(PosixSignal.SIGHUP, signal =>
        {
            signal.Cancel = true;
            hangup.Cancel();
        });
        try
        {
            await EditAsync(client, key, stored, plan, parse.GetValue(_force), context.Until(ending.Token));
        }
        catch (Exception) when (hangup.IsCancellationRequested)
        {
            return ExitCode.BySignal(ProcessSyscalls.SigHup);
        }
        catch (EditorException failure) when (failure.Signal is ProcessSyscalls.SigHup or ProcessSyscalls.SigTerm)
        {
            // A signal to the process group may end the editor before kvctl's own handler runs.
            context.Say($"kvctl: {RawArguments.Printable(failure.Message)}");
            return failure.Signal == ProcessSyscalls.SigHup ? ExitCode.BySignal(failure.Signal) : ExitCode.Interrupted;
        }

        var result = PlanDocument.Of(plan, isPlan: false) with
        {
            ChangeId = plan.Counts.Written > 0 ? context.Settings.WriteOrigin.Stamp?.Id : null,
        };
        context.Print(result.Json(), result.Changes.Count == 0 ? "Nothing was changed.\n" : result.ChangesText);
        return ExitCode.Done;
    }

    private static async Task EditAsync(
        KvClient client, byte[] key, ReadResult stored, KeyPlan plan, bool isForced, CtlContext context)
    {
        var (file, isSaved) = (EditedFile.Create(key, stored.Value), false);
        try
        {
            var edited = await RunEditorAsync(file, stored.Value, context);
            var value = WithEndOf(stored.Value.Span, edited);
            if (!isForced && MistakeIn(value, stored.Value) is { } mistake) await ConfirmAsync(mistake, context);
            var put = new WriteOperation(WriteKind.Put, key, value) { ExpiresAtMs = stored.ExpiresAtMs ?? 0 };
            if ((stored.Found || value.Length > 0) && plan.Want(put) is { } write)
                await new ConditionalBatches([write], Limits.MinPartitions).RunAsync(client, context.Interrupted);
            isSaved = true;
        }
        finally
        {
            if (file.Remove(isSaved) is { } rest) context.Say($"kvctl: {rest}");
        }
    }

    private static async Task<byte[]> RunEditorAsync(EditedFile file, ReadOnlyMemory<byte> value, CtlContext context)
    {
        var (editor, time) = (Editor.Of(context.Streams.Environment), context.Streams.Time);
        var start = time.GetTimestamp();
        var exit = await editor.RunAsync(file.Location, context.Interrupted);
        var isImmediate = time.GetElapsedTime(start) < s_immediateReturn;
        if (!exit.IsSuccess) throw new EditorException(editor, exit);

        var edited = file.Read();
        if (isImmediate && value.Span.SequenceEqual(edited))
        {
            context.Say(
                $"kvctl: the editor '{editor.Command}' has returned at once. An editor with its own window must wait "
                + "until you close the file, as with EDITOR='code --wait'");
        }

        return edited;
    }

    /// <summary>Most editors add a final line feed, and some remove it.</summary>
    private static byte[] WithEndOf(ReadOnlySpan<byte> before, byte[] after) => (EndOf(before), EndOf(after)) switch
    {
        (0, var added) => after[..^added],
        (var removed, 0) when after.Length > 0 => [.. after, .. before[^removed..]],
        _ => after,
    };

    private static int EndOf(ReadOnlySpan<byte> text) => text.EndsWith("\r\n"u8) ? 2 : text.EndsWith("\n"u8) ? 1 : 0;

    /// <summary>
    /// In git and kubectl, people empty the file to cancel. A number or a quoted word is rarely meant as JSON, so only objects and arrays are protected.
    /// </summary>
    private static string? MistakeIn(byte[] after, ReadOnlyMemory<byte> before)
    {
        var trimmed = before.Span.TrimEnd(Blanks);
        if (!trimmed.IsEmpty && after.AsSpan().TrimEnd(Blanks).IsEmpty) return "file is empty";
        if (IsCiphertext(before.Span) && !IsCiphertext(after)) return "value was encrypted, and now is clear text or damaged";
        if (trimmed is not [.., (byte)'}' or (byte)']'] || Input.JsonCheck.BrokenLineOf(before) is not null) return null;
        return Input.JsonCheck.BrokenLineOf(after) is { } line ? $"value was valid JSON, and now has an error in line {line}" : null;
    }

    private static bool IsCiphertext(ReadOnlySpan<byte> value) =>
        AgeFile.Of(value) is { Damage: null } || ForeignCiphertext.Of(value) is not null;

    private static async Task ConfirmAsync(string mistake, CtlContext context)
    {
        if (context.Streams is not { InIsTerminal: true, ErrorIsTerminal: true }) throw new UsageException($"the {mistake}: correct it, or give --force");
        await Confirmation.AskAsync(context, $"The {mistake}. Save it anyway?");
    }
}
