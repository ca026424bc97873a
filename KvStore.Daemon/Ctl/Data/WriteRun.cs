using System.Diagnostics;
using KvStore.Core.Timelines;
using KvStore.Daemon.Ctl.Data.Queries;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Framework.Input;
using KvStore.Daemon.Ctl.Framework.Output;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Data;

/// <summary>What put, delete, add and expire share: it sends one write per key and prints each outcome.</summary>
/// <param name="context">A context from <see cref="CtlContext.ToTheEnd"/>, because every write must be sent even if the output closes.</param>
/// <param name="held">The lock of --if-held.</param>
internal sealed class WriteRun(CtlContext context, WriteKind kind, WriteOptions options, HeldLock? held = null)
{
    /// <summary>How many deletes are in flight at once.</summary>
    private const int AtOnce = 128;

    /// <param name="value">The value of the operation; empty for deletes.</param>
    public async Task<int> RunAsync(byte[][] keys, ReadOnlyMemory<byte> value)
    {
        KvClient client;
        try
        {
            client = await context.Stamped(Distinct(keys).Count).ConnectAsync(options.RequestId);
        }
        catch (KvException e)
        {
            // Nothing was sent, so the write is definitely not applied.
            return FailAll(keys, CtlError.Of(e) with { Outcome = Outcome.NotApplied });
        }

        await using (client)
        {
            using var names = new NamesRequest(client);
            var first = new WriteOperation(kind, keys[0], value, Condition: options.Condition);
            await EncryptedKey.CheckAsync(client, [first], options.Mode, context);
            foreach (var key in kind == WriteKind.Delete ? keys : [])
                await KeyPrefix.CheckKeyAsync(client, key, context);
            Doubt.Refuse(null, context);
            var early = await DeleteMissingAsync(client, keys);
            var rest = Distinct(keys.Where((_, place) => early[place] is null)).Count;
            await using var recounted = rest > 0 && rest < Distinct(keys).Count ? await context.Stamped(rest).ReconnectAsync(client) : null;
            int? code = null;
            foreach (var some in keys.Zip(early).Chunk(AtOnce))
            {
                var writes = Array.ConvertAll(some, async key => key.Second ?? await WriteAsync(recounted ?? client, key.First, value, options));
                for (var i = 0; i < writes.Length; i++)
                    code = ExitCode.Combine(code, Print(some[i].First, await writes[i], await names.GetAsync(), keys.Length > 1));
            }

            return context.Interrupted.IsCancellationRequested ? ExitCode.Interrupted : code ?? ExitCode.Done;
        }
    }

    private static HashSet<ReadOnlyMemory<byte>> Distinct(IEnumerable<byte[]> keys) =>
        keys.Select(key => (ReadOnlyMemory<byte>)key).ToHashSet(KeyComparer.Instance);

    /// <summary>
    /// No history records the delete of a missing key, so the stamp must not count it. A manual delete of several keys
    /// therefore begins with those. Returns their answers, and null for each other key.
    /// </summary>
    private async Task<Answer?[]> DeleteMissingAsync(KvClient client, byte[][] keys)
    {
        var isPlain = options.Mode == WriteMode.Strong && options.Condition == WriteCondition.None && held is null;
        if (keys.Length == 1 || !isPlain || !context.Settings.WriteOrigin.IsManual) return new Answer?[keys.Length];
        var (answers, ifAbsent) = (new List<Answer>(), options with { Condition = WriteCondition.IfAbsent });
        foreach (var some in keys.Chunk(AtOnce))
            answers.AddRange(await Task.WhenAll(some.Select(key => WriteAsync(client, key, default, ifAbsent))));
        return [.. answers.Select(answer => answer.Error?.Code == KvError.ConditionFailed ? null : (Answer?)answer)];
    }

    private async Task<Answer> WriteAsync(KvClient client, byte[] key, ReadOnlyMemory<byte> value, WriteOptions options)
    {
        var start = Stopwatch.GetTimestamp();
        try
        {
            var operation = new WriteOperation(kind, key, value, options.TtlMs, options.Condition)
            {
                KeepsTtl = options.KeepsTtl,
                ReturnsPrevious = options.ReturnsPrevious,
            };
            var result = kind switch
            {
                _ when held is not null => (await held.BatchAsync(client, [operation], options.RequestId, context.Interrupted))[0],
                WriteKind.Put => await client.PutAsync(key, value, options, context.Interrupted),
                WriteKind.Delete => await client.DeleteAsync(key, options, context.Interrupted),

                // The methods for the other kinds return too little for the document.
                _ => (await client.BatchAsync(
                    new[] { operation }, options with { TtlMs = 0 }, cancellation: context.Interrupted))[0],
            };
            var elapsedUs = ElapsedUs(start);
            return new Answer(
                result, null, elapsedUs, await RequestTrace.AskAsync(client, TimesRequest.OfWrite(result.Partition, result.Revision.Index), start, context));
        }
        catch (KvException e)
        {
            return new Answer(default, CtlError.Of(e), 0, null);
        }
    }

    private int Print(byte[] key, in Answer write, NodeNames names, bool namesKey)
    {
        if (write.Error is { } error)
        {
            if (error.Outcome == Outcome.Unknown && error.Code != KvError.IdExpired && !options.RequestId.IsNone)
            {
                var query = $"kvctl outcome {options.RequestId} --key {KeyEncoding.ForShell(key)}";
                error = error with { Advice = $"repeat the command, or query the write's outcome: {query}" };
            }

            context.Fail(error, key, options.Mode.Name(), names);
            return ExitCode.OfWrite(error);
        }

        if (context.Settings.Json) context.Print(Document(key, write, names));
        else if (options.ReturnsPrevious) PrintPrevious(key, write.Result.Previous, isInList: namesKey);
        else context.Print(WriteDocument.Text(key, kind, write.Result, names, namesKey));
        if (!context.Settings.Json) RequestTrace.Say(write.Steps, names, write.ElapsedUs, context);
        return ExitCode.Done;
    }

    private DocumentWriter Document(byte[] key, in Answer write, NodeNames names) =>
        WriteDocument.Json(key, kind, write.Result, names, write.ElapsedUs, options.RequestId, options.ReturnsPrevious).Trace(write.Steps, names);

    /// <summary>Prints the old value as `get` would have.</summary>
    private void PrintPrevious(byte[] key, ReadOnlyMemory<byte>? previous, bool isInList)
    {
        if (previous is not { } value) context.Say($"kvctl: {KeyText.Display(key)}: there was no old value");
        else ValueOutput.Print(value.Span, isInList, context);
    }

    private int FailAll(byte[][] keys, RequestError error)
    {
        foreach (var key in keys) context.Fail(error, key, options.Mode.Name());
        return ExitCode.Of(error);
    }

    /// <param name="Steps">Null without --trace.</param>
    private readonly record struct Answer(WriteResult Result, RequestError? Error, long ElapsedUs, IReadOnlyList<TimelineStep>? Steps);

    private static long ElapsedUs(long start) => (long)Stopwatch.GetElapsedTime(start).TotalMicroseconds;
}
