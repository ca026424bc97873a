using KvStore.Daemon.Listeners.Http;
using KvStore.Daemon.Measurement;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Api.Routes;

/// <summary>Reports who uses the cluster's space and time, as `kvctl du` and `kvctl top --by` do.</summary>
internal static class UsageRoutes
{
    private static readonly Parameter<int> s_limit = new(
        "limit", $"how many folders to list; default {SizeSurvey.DefaultFolders}", $"a number from 1 to {SizeSurvey.MaxFolders}",
        text => int.TryParse(text, out var limit) && limit is >= 1 and <= SizeSurvey.MaxFolders ? limit : null)
    {
        Type = "integer",
    };

    private static readonly Parameter s_delimiter = new("delimiter", "what ends the name of a folder; default /");

    public static Route Sizes { get; } = new("GET", "/v1/sizes", "sizes", "Counts the keys and bytes of each folder under a prefix.", SizesAsync)
    {
        Parameters = [Parameters.Prefix, s_limit, Parameters.Timeout, s_delimiter],
        Successes = [new(200, "the largest folders and keys", (Success.Json, [SizesDocument.Schema]))],
    };

    public static Route Activity { get; } = new("GET", "/v1/activity", "activity", "Lists the busiest clients and keys.", ActivityAsync)
    {
        Successes = [new(200, "estimates from a sample of the last five seconds", (Success.Json, [ActivityDocument.Schema]))],
    };

    private static async ValueTask<HttpResponse> SizesAsync(ApiRequest request)
    {
        var topology = request.Calls.Topology;
        if (!request.Connection.Reservation.TryAdd(SizesReply.AllPartsBytes)) throw ApiErrors.NoMemory();
        var survey = await SizeSurvey.RunAsync(
            topology.PartitionCount, request.Bytes(Parameters.Prefix) ?? [], request.Get(s_limit) ?? SizeSurvey.DefaultFolders, async part =>
            {
                if (request.Connection.HasEnded) throw ApiErrors.Closing();
                var reply = await request.Calls.SizesAsync(part);

                // The merge is too much work for an event loop.
                await request.Node.Worker.SwitchTo(request.Connection.Host);
                return reply;
            },
            request.Bytes(s_delimiter));
        using var document = SizesDocument.Json(survey);
        return HttpResponse.Json(document.Finish());
    }

    private static async ValueTask<HttpResponse> ActivityAsync(ApiRequest request)
    {
        using var document = ActivityDocument.Json(await request.Calls.ActivityAsync(), request.Node.Names);
        return HttpResponse.Json(document.Finish());
    }
}
