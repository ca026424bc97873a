using KvStore.Daemon.Input;
using KvStore.Daemon.Listeners.Http;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Api.Routes;

/// <summary>A write of one key that honours If-Match and If-None-Match.</summary>
internal static class ConditionalWrite
{
    public static readonly Parameter IfMatch =
        Parameters.IfMatch with { Meaning = "write only if the key has one of these ETags; * means any record" };

    public static readonly Parameter IfNoneMatch =
        Parameters.IfNoneMatch with { Meaning = "write only if the key has none of these ETags; * means any record" };

    /// <summary>No record has this version. The node still authorizes the write, and names the revision.</summary>
    private static readonly WriteCondition s_never = WriteCondition.IfVersion(0, long.MaxValue);

    public static ValueTask<HttpResponse> ApplyAsync(ApiRequest request, WriteOperation operation)
    {
        WriteCondition? single = (ConditionsOf(request, IfMatch), ConditionsOf(request, IfNoneMatch)) switch
        {
            ([], []) => WriteCondition.None,
            ([var only], []) => only,
            ([], [{ Kind: ConditionKind.IfPresent }]) => WriteCondition.IfAbsent,
            _ => null,
        };
        return single is { } condition
            ? WriteRoutes.ApplyAsync(request, operation with { Condition = condition })
            : CompareAndSetAsync(request, operation);
    }

    /// <summary>
    /// A write has one condition. So this evaluates the headers on a read, and requires its revision.
    /// </summary>
    private static async ValueTask<HttpResponse> CompareAndSetAsync(ApiRequest request, WriteOperation operation)
    {
        // A repeat would read another revision, and so be another write.
        if (request.Text(Parameters.IdempotencyKey) is not null)
            throw ApiErrors.Invalid("with an Idempotency-Key, a write takes one ETag in If-Match, or If-None-Match: *");
        var timeout = request.Get(Parameters.Timeout) ?? NodeCalls.DefaultTimeout;
        var untilUs = request.ElapsedUs + timeout.TotalMicroseconds;
        while (true)
        {
            var tag = EntityTag.Of(await request.Calls.GetSizeAsync(request.Key, ReadConsistency.Quorum));
            var holds = EntityTag.IsIn(tag, EntityTag.TagsOf(request.Text(IfMatch) ?? tag), orVersion: true)
                && !EntityTag.IsIn(tag, EntityTag.TagsOf(request.Text(IfNoneMatch) ?? ""), orVersion: true);
            var condition = holds ? ConditionOf(tag)!.Value : s_never;
            await request.Calls.LeaveLoopForAsync(operation.Value.Length);
            try
            {
                return await WriteRoutes.ApplyAsync(request, operation with { Condition = condition });
            }
            catch (KvException failure) when (holds && failure.Code == KvError.ConditionFailed)
            {
                if (request.ElapsedUs > untilUs)
                    throw new KvException(
                        KvError.DeadlineExceeded, "other clients changed the key during each attempt");
            }
        }
    }

    private static WriteCondition[] ConditionsOf(ApiRequest request, Parameter header)
    {
        if (request.Text(header) is not { } field) return [];
        var conditions = EntityTag.ListOf(field).DefaultIfEmpty("").Select(tag => ConditionOf(tag)
            ?? throw ApiErrors.Invalid($"{header.Name} must be * or ETags in quotes, not '{ApiErrors.Shown(field)}'"));
        return [.. conditions];
    }

    /// <summary>
    /// Returns the condition that the key has a tag. Null for text that is no tag, as from an unset variable.
    /// </summary>
    private static WriteCondition? ConditionOf(string listed) => EntityTag.Unquoted(listed) switch
    {
        "" => null,
        "*" => WriteCondition.IfPresent,
        EntityTag.Absent => WriteCondition.IfAbsent,
        var tag when Conditions.TryParse(tag, out var condition) => condition,
        _ => listed is ['"', .., '"'] or ['W', '/', '"', .., '"'] ? s_never : null,
    };
}
