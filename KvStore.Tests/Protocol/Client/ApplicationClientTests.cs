using System.Collections.Concurrent;
using System.Diagnostics;
using System.Diagnostics.Metrics;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Processes;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Protocol.Client;

/// <summary>Lazy connections, cancellation, update loops, spans and metrics, against stub nodes that fail on purpose.</summary>
internal sealed class ApplicationClientTests
{
    private static readonly TimeSpan s_patience = TimeSpan.FromSeconds(30);

    [Test]
    public async Task A_lazy_client_connects_with_its_first_write_and_gives_that_an_id()
    {
        await using var node = Node(request => request.Applied(1));
        await using var client = new KvClient(node.Address);
        node.Connections.ShouldBe(0);
        await client.PutAsync("k", "v", new() { Timeout = s_patience });
        WriteRequestView.Decode(node.Requests.Single().Body).RequestId.Length.ShouldBeGreaterThan(0);
        client.KnownTopology.ShouldNotBeNull();
    }

    [Test]
    public async Task A_lazy_client_names_the_node_that_is_down_and_works_when_it_is_up()
    {
        var path = Path.Combine(Path.GetTempPath(), $"kvd-test-{Guid.NewGuid():N}.sock");
        var changes = new ConcurrentQueue<KvError>();
        await using var client = new KvClient(KvClientOptions.Parse(path) with { ConnectionChanged = (_, failure) => changes.Enqueue(failure?.Code ?? 0) });
        await Should.ThrowAsync<KvException>(client.GetStringAsync("k", new() { Timeout = TimeSpan.FromMilliseconds(200) }).AsTask());
        await Eventually.HoldsAsync(() => !changes.IsEmpty);
        var failure = await ClientOutcomeTests.Failure(client.PutAsync("k", "v", new() { Timeout = TimeSpan.FromMilliseconds(200) }));
        (failure.Code, failure.Outcome).ShouldBe((KvError.Unreachable, Outcome.NotApplied));
        failure.Message.ShouldContain(path);

        await using var node = Node(request => request.Applied(1), path);
        await client.PutAsync("k", "v", new() { Timeout = s_patience });
        await Eventually.HoldsAsync(() => changes.Count > 1);
        changes.ShouldBe([KvError.Unreachable, KvError.None]);
        File.Delete(path);
    }

    [Test]
    public async Task A_lazy_client_reports_a_refused_token_also_while_it_backs_off()
    {
        await using var node = Node(_ => { });
        node.RefuseHandshake = KvError.Unauthorized;
        await using var client = new KvClient(node.Address);
        (await ClientOutcomeTests.Failure(client.PutAsync("k", "v", new() { Timeout = s_patience }))).Code.ShouldBe(KvError.Unauthorized);
        (await ClientOutcomeTests.Failure(client.PutAsync("k", "v", new() { Timeout = TimeSpan.FromMilliseconds(20) }))).Code.ShouldBe(KvError.Unauthorized);
    }

    [Test]
    public async Task One_string_lists_several_endpoints()
    {
        await using var node = Node(request => request.Found([.. "v"u8], 1));
        await using var client = await KvClient.ConnectAsync($" 127.0.0.1:{KvdBinary.FreePort()}, {node.Address}\n");
        (await client.GetStringAsync("k"u8)).ShouldBe("v");
        Should.Throw<FormatException>(() => new KvClient("shop:secret@127.0.0.1:1/key")).Message.ShouldNotContain("secret");
    }

    [Test]
    public async Task Cancellation_tells_the_outcome_and_the_methods_for_bytes_keep_their_exception()
    {
        using var cancelling = new CancellationTokenSource();
        await using var node = Node(_ => cancelling.Cancel());
        await using var client = await ClientOutcomeTests.Connect([node]);
        var token = cancelling.Token;

        var sent = await Cancelled(async () => await client.PutAsync("k", "v", cancellation: token));
        (sent.Outcome, sent.CancellationToken).ShouldBe((Outcome.Unknown, token));
        (await Cancelled(async () => await client.UpdateAsync("k", _ => "v", cancellation: token)))
            .Outcome.ShouldBe(Outcome.NotApplied);
        (await Cancelled(async () => await client.GetStringAsync("k", cancellation: token)))
            .Outcome.ShouldBe(Outcome.None);
        await Assert.CatchAsync<OperationCanceledException>(
            async () => await client.GetManyAsync(["k"], cancellation: token));
        (await ClientOutcomeTests.Failure(client.PutAsync("k"u8.ToArray(), default, cancellation: token))).Code.ShouldBe(KvError.Cancelled);

        static async Task<KvCancelledException> Cancelled(Func<Task> call) =>
            (await Assert.ThrowsAsync<KvCancelledException>(call))!;
    }

    [TestCase(KvError.ConditionFailed, Outcome.NotApplied, true)]
    [TestCase(KvError.DeadlineExceeded, Outcome.Unknown, false)]
    public async Task An_update_begins_again_only_if_its_write_had_no_effect_and_stops_at_its_timeout(KvError code, Outcome outcome, bool repeats)
    {
        await using var node = Node(request =>
        {
            if (request.Type == FrameType.Get) request.Found([.. "v"u8], 1, new WireRevision(1, 1, 1, 1));
            else request.Refuse(code, outcome, retryable: false);
        });
        await using var client = await ClientOutcomeTests.Connect([node]);
        var calls = 0;
        var failure = await ClientOutcomeTests.Failure(client.UpdateAsync("k", _ => $"{++calls}", new() { Timeout = TimeSpan.FromSeconds(2) }));
        (failure.Code, failure.Outcome, calls > 1).ShouldBe((code, outcome, repeats));
    }

    [TestCase(KvError.DiskFull, ActivityStatusCode.Error)]
    [TestCase(KvError.ConditionFailed, ActivityStatusCode.Unset)]
    public async Task A_request_has_a_span_with_its_error_and_without_its_key(KvError code, ActivityStatusCode status)
    {
        await using var node = Node(request => request.Refuse(code, retryable: false));
        using var parent = new Activity("test").Start();
        var spans = new ConcurrentQueue<Activity>();
        using var listener = new ActivityListener
        {
            ShouldListenTo = source => source.Name == KvClient.ActivitySourceName,
            Sample = (ref _) => ActivitySamplingResult.AllDataAndRecorded,
            ActivityStopped = spans.Enqueue,
        };
        ActivitySource.AddActivityListener(listener);
        await using var client = await ClientOutcomeTests.Connect([node]);
        await ClientOutcomeTests.Failure(client.PutAsync("secret", "secret"));

        var span = spans.Single(span => span.ParentId == parent.Id);
        (span.DisplayName, span.Status).ShouldBe(("kvd write", status));
        span.TagObjects.Select(tag => $"{tag.Key}={tag.Value}").ShouldBe(
        [
            "kvd.node=n1", $"kvd.partition={KeyPartition.Of("secret"u8, 16)}", "db.system.name=kvd",
            "db.operation.name=write", "server.address=127.0.0.1", $"server.port={node.Address.Split(':')[1]}",
            $"db.response.status_code={code.Name()}",
            .. status == ActivityStatusCode.Error ? ["error.type=disk_full"] : Array.Empty<string>(),
            "kvd.outcome=not_applied",
        ]);
        $"{TraceContext.Of(span.Context).TraceId:x32}".ShouldBe(parent.TraceId.ToHexString());
    }

    [Test]
    public async Task The_meter_has_durations_retries_and_the_connections_from_before_its_listener()
    {
        var attempts = 0;
        await using var node = Node(request =>
        {
            if (++attempts < 3) request.Refuse(KvError.Overloaded);
            else request.Applied(1);
        });
        await using var client = await KvClient.ConnectAsync(
            KvClientOptions.Parse(node.Address) with { ConnectionsPerNode = 1, Timeout = s_patience });
        var measured = new ConcurrentDictionary<string, double>();
        using var listener = new MeterListener();
        listener.InstrumentPublished = (instrument, _) =>
        {
            if (instrument.Meter.Name == KvClient.MeterName) listener.EnableMeasurementEvents(instrument);
        };
        listener.SetMeasurementEventCallback<double>((instrument, value, tags, _) => Note(instrument, value, tags));
        listener.SetMeasurementEventCallback<long>((instrument, value, tags, _) => Note(instrument, value, tags));
        listener.SetMeasurementEventCallback<int>((instrument, value, tags, _) => Note(instrument, value, tags));
        listener.Start();

        await client.PutAsync("k", "v");
        listener.RecordObservableInstruments();
        measured["db.client.operation.duration"].ShouldBeInRange(1e-6, s_patience.TotalSeconds);
        (measured["kvd.client.retries"], measured["db.client.connection.count"]).ShouldBe((2, 1));
        await client.DisposeAsync();
        listener.RecordObservableInstruments();
        measured["db.client.connection.count"].ShouldBe(0);

        // The clients of other tests have other nodes.
        void Note(Instrument instrument, double value, ReadOnlySpan<KeyValuePair<string, object?>> tags)
        {
            if (tags.ToArray().Any(tag => $"{tag.Value}".Split(':')[^1] == node.Address.Split(':')[1]))
                measured[instrument.Name] = value;
        }
    }

    private static StubNode Node(Action<StubRequest> handler, string? path = null)
    {
        var node = new StubNode(1, handler, path) { KnowsIds = true };
        node.Topology = StubNode.TopologyOf([node], 16);
        return node;
    }
}
