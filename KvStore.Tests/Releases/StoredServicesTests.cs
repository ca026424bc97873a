using System.Buffers;
using System.Net.Sockets;
using System.Text.Json;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Daemon.Listeners;
using KvStore.Tests.Processes;
using KvStore.Tests.Protocol.Client;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Releases;

/// <summary>
/// The third cluster of record.sh: the frames of its services, and the files of `exec --fallback`. services.json is
/// what the release's kvctl has made of the recorded reply. No test here uses the types of the reports.
/// </summary>
[Slow]
[Parallelizable]
internal sealed class StoredServicesTests
{
    private const string Archive = "services.tar.gz";
    private const int Unauthorized = 7, NotConfirmed = 10;

    private static readonly string[] s_rowFields =
        ["service", "host", "program", "token", "process", "state", "confirmed", "unsaved", "uptime_ms"];

    private readonly List<KvdProcess> _nodes = [];
    private Release _release = null!;

    [TearDown]
    public void Stop()
    {
        foreach (var node in _nodes) node.Dispose();
        _nodes.Clear();
        _release.Dispose();
    }

    [TestCaseSource(typeof(Release), nameof(Release.WithServices))]
    public void The_cluster_opens_with_a_dead_member(string commit)
    {
        _release = new Release(commit, Archive);
        foreach (var number in (int[])[1, 2])
        {
            File.Delete(_release.PathOf($"n{number}/origin"));
            File.SetLastWriteTimeUtc(_release.PathOf($"n{number}/identity"), DateTime.UtcNow);
            _nodes.Add(new KvdProcess($"n{number}", _release.Root) { Port = 17_600 + (10 * number) });
        }

        KvdProcess.Start(_nodes);
        KvdCluster.Retry(() => _nodes[0].LocalSocket, "get", "{shop}/saved/PORT").Out.ShouldBe("untried\n");
        KvdCluster.Retry(() => _nodes[1].LocalSocket, "get", "{shop}/env/HOST").Out.ShouldBe("db\n");
    }

    /// <summary>The nodes have the recorded revisions, so this also tests the meaning of digests.</summary>
    [TestCase(Release.Newest)]
    public async Task A_node_takes_the_reports_of_a_release(string commit)
    {
        StartNodes(commit);
        using var connection = await RawConnection.HandshakeAsync(_nodes[0]);
        foreach (var frame in Frames(commit, "report"))
        {
            (await connection.TrySendAsync(frame)).ShouldBeTrue();
            AnswerOn(connection).Type.ShouldBe(FrameType.ServiceReportReply);
        }

        ShouldShowRecordedServices(commit, _nodes[1].Endpoint);
    }

    /// <summary>A stub stands before each node. It gives the recorded reply, and passes the reads of keys on.</summary>
    [TestCase(Release.Newest)]
    public async Task Kvctl_reads_the_reply_of_a_release(string commit)
    {
        StartNodes(commit);
        var reply = BodyOf(Frames(commit, "reply").Single());
        await using var client = await KvClient.ConnectAsync(_nodes[0].LocalSocket);
        var topology = await client.Admin.TopologyAsync();
        await using var first = StubOf(topology.Members[0]);
        await using var second = StubOf(topology.Members[1]);
        await using var third = StubOf(topology.Members[2]);
        StubNode[] stubs = [first, second, third];
        var members = topology.Members.Zip(stubs, (member, stub) => member with { Address = stub.Address });
        foreach (var stub in stubs) stub.Topology = topology with { Members = [.. members] };

        var shown = ShouldShowRecordedServices(commit, first.Address);
        var recorded = Recorded(commit);
        ValuesOf(shown, "blockers", "code").ShouldBe(ValuesOf(recorded, "blockers", "code"));
        ValuesOf(shown, "services", "report_age_ms").ShouldBe(ValuesOf(recorded, "services", "report_age_ms"));
        shown.GetProperty("missing_nodes").GetArrayLength().ShouldBe(0);

        StubNode StubOf(TopologyMember member) =>
            new(member.Node, request => Answer(request, member)) { HandlesAll = true };

        void Answer(StubRequest request, TopologyMember member)
        {
            var ack = new HelloAck { Node = member.Node, ClusterId = topology.ClusterId };
            if (request.Type == FrameType.Hello) request.Reply(FrameType.HelloAck, ack.Encode);
            else if (request.Type == FrameType.Ping) request.Reply(FrameType.Pong, _ => { });
            else if (request.Type == FrameType.Services) request.Reply(FrameType.ServicesReply, to => to.Write(reply));
            else _ = ForwardAsync(request, _nodes.Single(node => node.Name == member.Name));
        }
    }

    [TestCaseSource(typeof(Release), nameof(Release.WithServices))]
    public void In_an_outage_a_service_starts_with_the_proven_values(string commit) =>
        ShouldStartInAnOutage(commit, "proven", "--restart-on-change");

    [TestCaseSource(typeof(Release), nameof(Release.WithServices))]
    public void In_an_outage_plain_exec_starts_with_the_untried_values(string commit) =>
        ShouldStartInAnOutage(commit, "untried");

    /// <summary>Only FILE.state says that this cluster has accepted the secret.</summary>
    [TestCaseSource(typeof(Release), nameof(Release.WithServices))]
    public void A_revocation_deletes_the_fallback_files_of_a_release(string commit)
    {
        StartNodes(commit);
        Kvctl.Run(_nodes[0].LocalSocket, "token", "revoke", "shop").ExitCode.ShouldBe(0);
        foreach (var node in _nodes)
        {
            Eventually.Holds(
                () => Kvctl.Run(node.LocalSocket, "token", "list", "--json"),
                list => list.ExitCode == 0 && !list.Out.Contains("{shop}/saved/", StringComparison.Ordinal));
        }

        Directory.GetFiles(_release.Root, "shop.fallback*").Length.ShouldBe(commit == "5c2bf47b" ? 3 : 4);
        var refused = Exec(_nodes[0].Endpoint);
        refused.ExitCode.ShouldBe(Unauthorized, $"{refused}");
        Directory.GetFiles(_release.Root, "shop.fallback*").ShouldBeEmpty();
    }

    private static (FrameType Type, byte[] Body) AnswerOn(RawConnection connection)
    {
        while (true)
        {
            var frame = connection.Receive();
            if (frame.Type is not (FrameType.Ping or FrameType.TopologyChanged)) return frame;
        }
    }

    private static async Task ForwardAsync(StubRequest request, KvdProcess node)
    {
        try
        {
            using var connection = await RawConnection.HandshakeAsync(node);
            await connection.TrySendAsync(RawConnection.FrameOf(request.Type, 1, body => body.Write(request.Body)));
            var answer = await Task.Factory.StartNew(
                () => AnswerOn(connection), default, TaskCreationOptions.LongRunning, TaskScheduler.Default);
            request.Reply(answer.Type, body => body.Write(answer.Body));
        }
        catch (Exception failure) when (failure is IOException or SocketException or ObjectDisposedException)
        {
            // The last poll of a watch outlasts kvctl.
        }
    }

    private static JsonElement Recorded(string commit) =>
        JsonElement.Parse(File.ReadAllText(Release.FileOf(commit, "services.json")));

    private static string[] ValuesOf(JsonElement document, string list, string field) =>
        [.. document.GetProperty(list).EnumerateArray().Select(item => $"{item.GetProperty(field)}")];

    private static string[] RowsOf(JsonElement document) =>
    [
        .. from row in document.GetProperty("services").EnumerateArray()
           let watched = row.GetProperty("watched").EnumerateArray().Select(prefix => prefix.GetProperty("utf8"))
           select string.Join(' ', s_rowFields.Select(row.GetProperty).Concat(watched)),
    ];

    private static JsonElement ShouldShowRecordedServices(string commit, string endpoint)
    {
        // A node passes reports on some time after its answer.
        var expected = RowsOf(Recorded(commit));
        var shown = Eventually.Holds(
            () => Kvctl.Run(endpoint, "services", "{shop}/", "--json"),
            result => result.ExitCode == NotConfirmed && RowsOf(result.Json).SequenceEqual(expected),
            Eventually.Promptly, $"kvctl shows\n{string.Join('\n', expected)}").Json;

        // Only the reason in the report names the key.
        var rejected = Array.IndexOf(ValuesOf(shown, "services", "state"), "rejected");
        ValuesOf(shown, "services", "detail")[rejected].ShouldContain("PORT", Case.Sensitive);
        return shown;
    }

    private void ShouldStartInAnOutage(string commit, string port, params string[] options)
    {
        _release = new Release(commit, Archive);
        var started = Exec($"127.0.0.1:{KvdBinary.FreePort()}", ["--timeout", "300ms", .. options]);
        (started.ExitCode, started.Out).ShouldBe((0, $"{port}\n"), $"{started}");
    }

    private ProcessResult Exec(string endpoint, params string[] options) => Kvctl.Run(endpoint,
    [
        "--token-file", _release.PathOf("shop.txt"), "exec", "--env", "{shop}/saved/",
        "--fallback", _release.PathOf("shop.fallback"), .. options, "--", "printenv", "PORT",
    ]);

    private static IEnumerable<byte[]> Frames(string commit, string name) =>
        from line in File.ReadLines(Release.FileOf(commit, "frames.txt"))
        let words = line.Split(' ')
        where words[0] == name
        select Convert.FromHexString(words[1]);

    /// <summary>The log has the addresses, so the nodes keep the ports of record.sh.</summary>
    private void StartNodes(string commit)
    {
        _release = new Release(commit, Archive);
        for (var number = 1; number <= 3; number++)
            _nodes.Add(new KvdProcess($"n{number}", _release.Root) { Port = 17_600 + (10 * number) });
        KvdProcess.Start(_nodes);
        foreach (var node in _nodes)
            Eventually.Holds(() => Kvctl.Run(node.LocalSocket, "cluster", "status", "--json"), KvdCluster.IsWritable);
    }

    private static byte[] BodyOf(byte[] whole)
    {
        var bytes = new ReadOnlySequence<byte>(whole);
        FrameReader.TryRead(ref bytes, Limits.FrameBytes, out var frame).ShouldBeTrue();
        using var body = FrameBody.Open(frame);
        return body.Span.ToArray();
    }
}
