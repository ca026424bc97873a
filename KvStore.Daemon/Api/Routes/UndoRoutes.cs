using System.Buffers;
using KvStore.Daemon.Listeners.Http;
using KvStore.Daemon.Undo;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Api.Routes;

/// <summary>Lists manual commands, and plans undos and rollbacks. The client writes a plan as conditional batches.</summary>
internal static class UndoRoutes
{
    /// <summary>About the size of a step or a command without its keys and values.</summary>
    private const int ItemBytes = 400;

    private static readonly Parameter s_id = new("id", "the change_id of the command to undo; prefix narrows the search");
    private static readonly Parameter s_by =
        new("by", $"the command's author, if several have used id: a token's name, or {RecordedCommand.WithoutToken}");
    private static readonly Parameter s_key = new("key",
        "the key to roll back; without 'to', its last change is reverted");
    private static readonly Parameter s_to = new("to", "a time in ISO 8601, or an age such as 10m; for a key also a revision");
    private static readonly Parameter<bool> s_skip =
        Parameters.Flag("skip_incomplete", "without key: leave out the keys that cannot be restored, instead of failing");

    public static Route Commands { get; } = new(
        "GET", "/v1/commands", "listCommands",
        "Lists the newest 1,000 recorded commands, such as kvctl's, that changed keys under a prefix.", ListAsync)
    {
        Parameters = [Parameters.Prefix, Parameters.Timeout],
        Successes = [new(200, "a line for each command, newest first", (Success.JsonLines, [CommandDocument.Schema]))],
    };

    public static Route Plan { get; } = new(
        "GET", "/v1/undo", "planUndo", "Plans the undo of a command, or a rollback. It changes nothing.", PlanAsync)
    {
        Parameters = [s_id, s_key, Parameters.Prefix, s_to, s_skip, Parameters.Timeout, s_by],
        Successes = [new(200, "the writes for POST /v1/batch", (Success.Json, [UndoPlanDocument.Schema]))],
    };

    private static async ValueTask<HttpResponse> ListAsync(ApiRequest request)
    {
        var commands = await PlannerOf(request).ListAsync(HistoryRoutes.PrefixOf(request));
        await request.Calls.ReserveJsonAsync(commands.Select(command => command.Prefix), ItemBytes * commands.Count, copies: 3);
        var body = new ArrayBufferWriter<byte>();
        foreach (var command in commands)
        {
            using var document = CommandDocument.Json(command);
            body.Write(document.Finish().Span);
        }

        return new HttpResponse(200, Success.JsonLines, body.WrittenMemory);
    }

    private static async ValueTask<HttpResponse> PlanAsync(ApiRequest request)
    {
        try
        {
            var plan = await PlanOfAsync(request);
            var fields = plan.Steps.SelectMany(step => new[] { step.Key, step.Write?.Value ?? default, step.CurrentValue });
            var large = plan.Written.FirstOrDefault(step => step.CurrentBytes > RecordedChange.MaxValueBytes);
            var written = new UndoPlanDocument(plan, request.Calls.Topology.PartitionCount)
            {
                Token = request.Principal.Token?.Name ?? "",
                LargestValue = large is null ? RecordedChange.MaxValueBytes
                    : (await HistoriesOf(request).PoliciesAsync(large.Key)).LargestValue,
            };
            using var document = written.Json(await request.Calls.ReserveJsonAsync(
                fields, (long)ItemBytes * plan.Steps.Count, copies: 2, mayBeCompact: true));
            return HttpResponse.Json(document.Finish());
        }
        catch (KvException failure) when (failure.Code is KvError.TooLarge or KvError.Overloaded)
        {
            var message = failure.Code == KvError.TooLarge ? "the plan is too large for one response" : failure.Message;
            throw new KvException(failure.Code, message) { Advice = "for a large plan, use 'kvctl undo' or 'kvctl rollback'" };
        }
    }

    private static async Task<UndoPlan> PlanOfAsync(ApiRequest request)
    {
        var (planner, prefix) = (PlannerOf(request), HistoryRoutes.PrefixOf(request));
        if (request.Text(s_by) is not null && request.Text(s_id) is null)
            throw ApiErrors.Invalid("by needs id", "a rollback reverts the changes of all authors");
        switch (request.Text(s_id), request.Bytes(s_key), request.Text(s_to))
        {
            case ({ } id, null, null):
                if (!ChangeStamp.IsId(id)) throw ApiErrors.Invalid($"id must be {ChangeStamp.ExpectedId}", "GET /v1/commands lists the ids");
                return await planner.UndoAsync(id, prefix, request.Text(s_by));
            case (null, null, { } to):
                return await planner.RollBackAsync(prefix, await TimeOfAsync(request, to, prefix));
            case (null, { } key, var to) when prefix.Length == 0 && !planner.SkipsIncomplete:
                Require.Key(key, Outcome.None);
                var point = to is null ? null : HistoryPoint.OfRevision(to) ?? await TimeOfAsync(request, to, key);
                return await planner.RollBackAsync(await HistoriesOf(request).ReadAsync(key, point?.TimeMs ?? 0), point);
            default:
                throw ApiErrors.Invalid("the parameters do not name one plan", "give id, or key, or prefix and to");
        }
    }

    private static async Task<HistoryPoint> TimeOfAsync(ApiRequest request, string text, byte[] name)
    {
        var given = HistoryRoutes.Since.Convert(text)
            ?? throw ApiErrors.Invalid($"to must be {HistoryRoutes.Since.Expected}, not '{ApiErrors.Shown(text)}'");
        var nowMs = await HistoryRoutes.ClockOfAsync(request, name);
        if (given > nowMs + HistoryPoint.FutureMs) throw ApiErrors.Invalid("to is in the future", "check the date and the time zone");
        return new HistoryPoint(Math.Max(1, given < 0 ? nowMs + given : given));
    }

    private static UndoPlanner PlannerOf(ApiRequest request) => new(
        HistoriesOf(request),
        async keys => await OnWorkerAsync(request, request.Calls.GetManyAsync(keys.Select(key => key.ToArray()), ReadConsistency.Quorum)),
        (long)request.Node.Host.TimeMs)
    {
        SkipsIncomplete = request.Get(s_skip) ?? false,
        Unrecorded = new(scan => OnWorkerAsync(request, request.Calls.ScanAsync(scan, isKept: false))),
        Reserve = bytes =>
        {
            if (!request.Connection.Reservation.TryAdd(bytes)) throw ApiErrors.NoMemory();
        },
    };

    private static KeyHistoryReader HistoriesOf(ApiRequest request) => new(
        request.Calls.Topology.Level, request.Calls.Topology.PartitionCount,
        page => OnWorkerAsync(request, request.Calls.HistoryAsync(page, isKept: false)))
    {
        IncludesManual = true,
    };

    /// <summary>Planning is too much work for an event loop.</summary>
    private static async Task<T> OnWorkerAsync<T>(ApiRequest request, Task<T> call)
    {
        var reply = await call;
        if (request.Connection.HasEnded) throw ApiErrors.Closing();
        await request.Node.Worker.SwitchTo(request.Connection.Host);
        return reply;
    }
}
