using System.CommandLine;
using KvStore.Daemon.Ctl.Data.Documents;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Input;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Client.Listing;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Data;

/// <summary>`scan [PREFIX]`: records in key order, across partitions.</summary>
internal sealed class ScanCommand : CtlCommand
{
    private readonly Argument<string?> _prefix = Symbols.OptionalOperand("PREFIX", "list only keys with this prefix");
    private readonly Option<string?> _start = Symbols.Text("--start", "KEY", "start of the key range (inclusive)");
    private readonly Option<string?> _end = Symbols.Text("--end", "KEY", "end of the key range (exclusive)");
    private readonly Option<long?> _limit = Symbols.Number("--limit", "N", "stop after N records (default: print all)", 1, long.MaxValue);
    private readonly Option<bool> _keysOnly = Symbols.Flag("--keys-only", "print keys without values");
    private readonly Option<bool> _null = Symbols.Flag("--null", "print only keys, NUL-terminated, for xargs -0");
    private readonly Option<bool> _count = Symbols.Flag("--count", "print only the number of records");
    private readonly ReadModeOptions _mode = new();
    private readonly KeyEncoding _keyBase64 = new("PREFIX, --start and --end are");

    private readonly Option<ReadOnlyMemory<byte>?> _cursor = Symbols.Word<ReadOnlyMemory<byte>?>(
        "--cursor", "C", "continue a scan that stopped at its --limit; repeat its other options",
        "a cursor that kvctl printed",
        (string word, out ReadOnlyMemory<byte>? value) =>
        {
            var ok = ScanDocument.TryParseCursor(word, out var cursor);
            value = cursor;
            return ok;
        },
        otherwise: null);

    public ScanCommand() : base("scan", "list keys and values in key order", "kvctl scan user/ --limit 10")
    {
        Arguments.Add(_prefix);
        _null.Aliases.Add("-0");
        AddOptions([_start, _end, _limit, _keysOnly, _null, _count, .. _mode.All, _cursor, _keyBase64]);
        Exclusive(_mode.All);
        Exclusive(_null, _count);
    }

    public override string Details =>
        $"Without --limit, a PREFIX with a {{hash tag}} is read at one moment, up to {MomentScan.MaxBytes >> 20} MiB. "
        + "Other scans print page by page, and may show half a batch.";

    private enum Form
    {
        Records,
        NulTerminatedKeys,
        Count,
    }

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var form = parse.GetValue(_count) ? Form.Count : parse.GetValue(_null) ? Form.NulTerminatedKeys : Form.Records;
        if (form == Form.NulTerminatedKeys && context.Settings.Json) throw new UsageException("--null and --json cannot be used together");
        var request = new ScanRequest
        {
            Consistency = _mode.Consistency(parse, context.Settings.Read),
            KeysOnly = parse.GetValue(_keysOnly) || form != Form.Records,
            Prefix = Bound(parse.GetValue(_prefix), parse),
            Start = Bound(parse.GetValue(_start), parse),
            End = Bound(parse.GetValue(_end), parse),
            Cursor = parse.GetValue(_cursor) ?? default,
        };
        try
        {
            await using var client = await context.ConnectAsync();
            await PrintAsync(client, request, parse.GetValue(_limit), form, context);
            return ExitCode.Done;
        }
        catch (KvException e)
        {
            var error = ReadModeOptions.Advised(CtlError.Of(e), request.Consistency);
            return context.Fail(error, requested: request.Consistency.Name());
        }
    }

    /// <summary>
    /// Reads a whole hash tag at one moment. Otherwise the next page is prefetched while one is printed.
    /// </summary>
    private static IAsyncEnumerable<ScanPage> PagesAsync(
        KvClient client, ScanRequest request, long? limit, CtlContext context)
    {
        if (limit is not null || !MomentScan.IsOfOneTag(request))
        {
            return ScanPages.ReadAsync(
                request, next => client.ScanPageAsync(next, cancellation: context.Interrupted).AsTask(),
                prefetches: true, limit ?? long.MaxValue);
        }

        var memory = new ListingMemory(MomentScan.MaxBytes)
        {
            Advice = "use 'kvctl export', or read pages with --limit and --cursor, which may show half a batch",
        };
        return context.AtOneMoment(client, memory, retries: false)
            .PagesAsync(request with { LimitRecords = Limits.ScanRecords }, context.Interrupted);
    }

    private static async Task PrintAsync(
        KvClient client, ScanRequest request, long? most, Form form, CtlContext context)
    {
        var limit = most ?? long.MaxValue;
        var left = limit;
        ScanPage? oldest = null;
        await foreach (var page in PagesAsync(client, request, most, context))
        {
            oldest = Older(oldest, page);
            left -= page.Records.Count;
            var ends = !page.More || left <= 0;
            if (form != Form.Count) Print(page, request, ends, form, context);
            else if (ends) context.Print(CountDocument.Json(limit - left, request.Consistency, oldest, page), HumanText.Invariant($"{limit - left}\n"));
            context.Flush();
            if (!ends || context.Settings.Json) continue;
            if (ReadModeOptions.Warning(request.Consistency, oldest.Achieved, oldest.StalenessMs) is { } warning) context.Say($"kvctl: {warning}");
            if (ScanDocument.CursorText(page) is { } cursor) context.Say($"there may be more: continue with --cursor {cursor}");
        }
    }

    /// <summary>Returns the staler page: the output is as stale as the stalest page that a follower served.</summary>
    private static ScanPage Older(ScanPage? before, ScanPage next) =>
        before?.Achieved == ReadConsistency.Nearest
            && (next.Achieved != ReadConsistency.Nearest || before.StalenessMs is null || before.StalenessMs >= next.StalenessMs) ? before : next;

    private static void Print(ScanPage page, ScanRequest request, bool ends, Form form, CtlContext context)
    {
        for (var i = 0; i < page.Records.Count; i++)
        {
            var record = page.Records[i];
            if (context.Settings.Json)
            {
                var isLast = ends && i == page.Records.Count - 1;
                context.Print(ScanDocument.Json(record, page, request.Consistency, !request.KeysOnly, isLast));
                continue;
            }

            // The consumer would split such a key into other keys, and perhaps delete those.
            if (form == Form.NulTerminatedKeys && record.Key.Span.Contains((byte)0))
            {
                context.Flush();
                throw new IOException(
                    $"the key {KeyText.Display(record.Key.Span)} contains the byte NUL, so --null cannot print it: use --json, or 'kvctl delete --prefix'");
            }

            PrintBytes(record.Key.Span, context);
            if (!request.KeysOnly)
            {
                context.Print("\t"u8);
                PrintBytes(record.Value.Span, context);
            }

            context.Print(form == Form.NulTerminatedKeys ? "\0"u8 : "\n"u8);
        }
    }

    /// <summary>Escapes the bytes on a terminal, which would otherwise execute escape sequences that any client can store.</summary>
    private static void PrintBytes(ReadOnlySpan<byte> bytes, CtlContext context)
    {
        if (context.Streams.OutIsTerminal) context.Print(KeyText.Display(bytes));
        else context.Print(bytes);
    }

    private byte[] Bound(string? word, ParseResult parse) =>
        _keyBase64.Prefix(parse, word);
}
