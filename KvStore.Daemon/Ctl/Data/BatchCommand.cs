using System.CommandLine;
using System.Diagnostics;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Input;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Data;

/// <summary>`batch -|@FILE`: operations that take effect together. Input and output are JSON lines.</summary>
internal sealed class BatchCommand : CtlCommand
{
    private readonly Argument<string> _source = Symbols.Operand("-|@FILE", "operations as JSON lines or a JSON array, from standard input (-) or a file");
    private readonly WriteModeOptions _mode = new();
    private readonly Option<bool> _ifPresent = Symbols.Flag("--if-present", "set \"if_present\" in each operation that has no condition; implies --strong");
    private readonly Option<bool> _printOld = Symbols.Flag("--print-old", "set \"print_old\" in each operation; implies --strong");
    private readonly Option<bool> _perPartition =
        Symbols.Flag("--per-partition", "allow keys from several partitions; the batch is then atomic per partition, each with its own outcome");

    public BatchCommand() : base("batch", "apply several writes and checks atomically", "kvctl batch @operations.jsonl")
    {
        Arguments.Add(_source);
        AddOptions(_mode.Strong, _mode.Fast, _ifPresent, _mode.IfHeld, _printOld, _mode.RequestId, _perPartition, _mode.Quiet, _mode.Yes);
        Exclusive(_mode.IfHeld, _perPartition);
        Exclusive(_mode.Quiet, _printOld);
        Exclusive(_mode.Strong, _mode.Fast);
    }

    public override string Details =>
        "An operation looks like {\"op\":\"put\",\"key\":\"k\",\"value\":\"v\"}. \"op\" is put, delete, add, check, "
        + "expire or persist. Other fields are ttl, if_absent, if_present, if_version and print_old. "
        + "A put also takes lease, expires_at and keep_ttl, an expire takes expires_at, and an add takes min and max. "
        + "All keys must be in one partition; keys with the same {hash tag} always are.";

    public override bool ServesPrograms => true;

    public override WriteOrigin OriginOf(ParseResult parse) => WriteOrigin.Manual();

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var source = parse.GetRequiredValue(_source);
        if (!ValueSource.IsStream(source)) throw new UsageException($"'{source}': expected - (standard input) or @FILE");
        context = _mode.OutputOf(parse, context);
        await using var input = ValueSource.OpenStream(source, context.Streams.OpenInput);
        var operations = (await BatchOperations.ReadAsync(input, context.Interrupted))?.Select(operation => WithFlags(operation, parse)).ToArray();
        context = (parse.GetValue(_mode.Quiet) ? context : context.WithJson()).ToTheEnd();
        if (operations is null)
            return context.Fail(TooLarge($"a batch has at most {Limits.BatchOperations} operations and {Limits.BatchBytes >> 20} MiB, and the input has more"));
        if (operations.Length == 0) return ExitCode.Done;
        var conditional = operations.Any(operation => operation.Condition.Kind != ConditionKind.None);
        var readsValues = operations.Any(operation => operation.Kind == WriteKind.Add || operation.ReturnsPrevious);
        var readsExpiry = operations.Any(operation => operation.Kind == WriteKind.Expire || operation.KeepsTtl);
        var mode = _mode.Mode(parse, context.Settings.Write, conditional, readsValues, readsExpiry);
        var options = new WriteOptions(mode, RequestId: _mode.IdOf(parse));
        var held = _mode.Held(parse, context, operations.Select(operation => operation.Key.ToArray()));
        if (held is not null && operations.Length == Limits.BatchOperations)
            return context.Fail(TooLarge($"with --if-held, a batch has at most {Limits.BatchOperations - 1} operations"));
        return await SendAsync(operations, options, parse, held, context);
    }

    private WriteOperation WithFlags(WriteOperation operation, ParseResult parse) => operation with
    {
        Condition = parse.GetValue(_ifPresent) && operation.Condition == WriteCondition.None ? WriteCondition.IfPresent : operation.Condition,
        ReturnsPrevious = operation.ReturnsPrevious || parse.GetValue(_printOld),
    };

    private async Task<int> SendAsync(WriteOperation[] operations, WriteOptions options, ParseResult parse, HeldLock? held, CtlContext context)
    {
        try
        {
            context = context.Stamped(ChangeStamp.KeysOf(operations).Length);
            await using var client = await context.ConnectAsync(options.RequestId);
            using var names = new NamesRequest(client);
            var start = Stopwatch.GetTimestamp();
            try
            {
                var results = held is null
                    ? await client.BatchAsync(operations, options, parse.GetValue(_perPartition), context.Interrupted)
                    : await held.BatchAsync(client, operations, options.RequestId, context.Interrupted);
                var elapsedUs = (long)Stopwatch.GetElapsedTime(start).TotalMicroseconds;
                return Print(operations, results, options, await names.GetAsync(), elapsedUs, context);
            }
            catch (KvException e)
            {
                return FailAll(operations, e, options.Mode, await names.GetAsync(), context);
            }
        }
        catch (KvException e)
        {
            return FailAll(operations, e, options.Mode, NodeNames.Numbers, context);
        }
    }

    /// <summary>Reports one error for every operation. Only the operation at which the batch failed has a current revision.</summary>
    private static int FailAll(WriteOperation[] operations, KvException e, WriteMode mode, NodeNames names, CtlContext context)
    {
        var error = CtlError.Of(e);
        if (error.Outcome == Outcome.None) error = error with { Outcome = Outcome.NotApplied }; // Nothing was sent.
        var others = error with { Current = null, Message = e.Operation is { } failed ? $"operation {failed + 1} has failed: {e.Message}" : e.Message };
        for (var i = 0; i < operations.Length; i++)
            context.Fail(i == (e.Operation ?? 0) ? error : others, operations[i].Key.ToArray(), mode.Name(), names);
        return ExitCode.OfWrite(error);
    }

    private static int Print(WriteOperation[] operations, WriteResult[] results, WriteOptions options, NodeNames names, long elapsedUs, CtlContext context)
    {
        int? code = null;
        for (var i = 0; i < results.Length; i++)
        {
            var key = operations[i].Key.ToArray();
            if (results[i].Error == KvError.None)
                context.Print(WriteDocument.Json(key, operations[i].Kind, results[i], names, elapsedUs, options.RequestId, operations[i].ReturnsPrevious));
            var error = results[i].Error == KvError.None ? null : CtlError.Of(results[i]);
            if (error is not null) context.Fail(error, key, options.Mode.Name(), names);
            code = ExitCode.Combine(code, error is null ? ExitCode.Done : ExitCode.OfWrite(error));
        }

        return code!.Value;
    }

    private static RequestError TooLarge(string message) => new(KvError.TooLarge, message, Outcome.NotApplied)
    {
        Advice = "split the input, for example with 'split -l 1000', and send each file as a batch of its own",
    };
}
