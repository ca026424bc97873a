using System.Buffers;
using KvStore.Daemon.Input;
using KvStore.Daemon.Listeners.Http;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Api.Routes;

/// <summary>Applies the lines of `kvctl batch`.</summary>
internal static class BatchRoute
{
    /// <summary>The largest batch fits if its values are in base64.</summary>
    private const int MaxBytes = 24 << 20;

    /// <summary>About the size of a result without its key.</summary>
    private const int LineBytes = 350;

    private static readonly Parameter<bool> s_perPartition =
        Parameters.Flag("per_partition", "allow keys of several partitions; the batch is then atomic per partition, each with its own outcome");

    public static Route Route { get; } = new(
        "POST", "/v1/batch", "batch", "Applies up to 1,000 writes and checks atomically. Their keys need a common {hash tag}.", ServeAsync)
    {
        Parameters = [s_perPartition, Parameters.Write, Parameters.IdempotencyKey, Parameters.Timeout],
        Body = (Success.JsonLines, "operations as for 'kvctl batch', in lines or an array: {\"op\":\"put\",\"key\":\"k\",\"value\":\"v\"}. At most 24 MiB"),
        MaxBodyBytes = MaxBytes,
        Successes =
        [
            new(200, "all operations were applied; a line for each", (Success.JsonLines, [WriteDocument.Schema])),
            new(207, "with per_partition: some have failed; a line for each", (Success.JsonLines, [WriteDocument.Schema, ErrorDocument.Schema])),
        ],
    };

    private static async ValueTask<HttpResponse> ServeAsync(ApiRequest request)
    {
        var (mode, id) = (request.Get(Parameters.Write) ?? WriteMode.Strong, request.Get(Parameters.IdempotencyKey) ?? default);
        var perPartition = request.Get(s_perPartition) ?? false;
        var operations = await OperationsOfAsync(request);
        if (operations.Length == 0) return new HttpResponse(200, Success.JsonLines, default);
        if (!perPartition) RequireOnePartition(request, operations);
        WriteResult[] results;
        try
        {
            results = await request.Calls.WriteAsync(operations, mode, id, perPartition);
        }
        catch (KvException failure) when (failure.Operation < operations.Length)
        {
            request.Subject = operations[failure.Operation.Value].Key.ToArray();
            if (failure.Code != KvError.LeaseGone) throw;
            throw await request.Node.MisplacedLeases.ExplainAsync(request, operations[failure.Operation.Value].Lease) ?? failure;
        }

        await request.Calls.LeaveLoopForAsync(operations.Sum(operation => LineBytes + operation.Key.Length));
        var (body, names, elapsedUs) = (new ArrayBufferWriter<byte>(), request.Node.Names, request.ElapsedUs);
        foreach (var (operation, result) in operations.Zip(results))
        {
            using var document = result.Error == KvError.None
                ? WriteDocument.Json(operation.Key.Span, operation.Kind, result, names, elapsedUs, id, operation.ReturnsPrevious)
                : ErrorDocument.Json(
                    operation.Key.ToArray(), ApiErrors.ForHttp(RequestError.Of(result), request), mode.Name(), names);
            body.Write(document.Finish().Span);
        }

        return new HttpResponse(Array.TrueForAll(results, result => result.Error == KvError.None) ? 200 : 207, Success.JsonLines, body.WrittenMemory);
    }

    private static async ValueTask<WriteOperation[]> OperationsOfAsync(ApiRequest request)
    {
        // The operations are a second copy of the body.
        if (!request.Connection.Reservation.TryAdd(request.Body.Length)) throw ApiErrors.NoMemory();
        try
        {
            return await BatchOperations.ReadAsync(new TextWindow(request.Body), default) is { } operations ? [.. operations]
                : throw new KvException(KvError.TooLarge, $"a batch has at most {Limits.BatchOperations} operations") { Advice = "send several batches" };
        }
        catch (UsageException malformed)
        {
            throw ApiErrors.Invalid(malformed.Message);
        }
    }

    /// <summary>The node checks this too, but its message offers an option that the Python and Node clients lack.</summary>
    private static void RequireOnePartition(ApiRequest request, WriteOperation[] operations)
    {
        var topology = request.Calls.Topology;
        var partition = topology.PartitionOf(operations[0].Key.Span);
        var other = Array.FindIndex(operations, operation => topology.PartitionOf(operation.Key.Span) != partition);
        if (other < 0) return;
        throw ApiErrors.Invalid(
            CrossPartitionBatch.Message(operations[0].Key.Span, operations[other].Key.Span),
            "the braces are part of the key, so the token's prefix needs them too. 'kvctl copy' copies records to a new prefix");
    }
}
