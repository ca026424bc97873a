using System.Net;
using System.Net.Sockets;
using KvStore.Protocol.Client;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Io;
using KvStore.Tests.Protocol.Client;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Protocol.Links;

/// <summary>Both ways to a node, TCP and local socket, keep the same promises.</summary>
[TestFixture(false)]
[TestFixture(true)]
internal sealed class DiallerTests(bool isLocal)
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(20);

    private string _directory = null!;

    private string? Path => isLocal ? $"{_directory}/kvd.sock" : null;

    [SetUp]
    public void Prepare() => _directory = Directory.CreateTempSubdirectory("kvd-test-").FullName;

    [TearDown]
    public void Remove() => Directory.Delete(_directory, true);

    [Test]
    public async Task Requests_and_answers_of_every_size_arrive()
    {
        var stored = Array.Empty<byte>();
        await using var node = new StubNode(1, request =>
        {
            if (request.Type == FrameType.Get) request.Found(stored, servedBy: 1);
            else request.Applied(primary: 1);
        }, Path);
        await using var client = await KvClient.ConnectAsync(new KvClientOptions { Endpoints = [node.Address], CoordinatorOnly = true });
        foreach (var size in (int[])[0, 1000, 3 << 20])
        {
            stored = new byte[size];
            stored.AsSpan().Fill(7);
            await client.PutAsync("key"u8.ToArray(), stored);
            node.Requests.Last().Body.Count(b => b == 7).ShouldBeGreaterThanOrEqualTo(size);
            (await client.GetAsync("key"u8.ToArray())).Value.ToArray().ShouldBe(stored);
        }
    }

    [Test]
    public async Task The_answer_to_the_Hello_comes_with_the_connection()
    {
        await using var node = new StubNode(3, _ => { }, Path);
        var (connection, ack) = await Dialler.DialAsync(node.Address, new Hello { Name = "test" }, Timeout, CancellationToken.None);
        using (connection) (ack.Node, connection.IsLocal, node.LastHello!.Name).ShouldBe(((ushort)3, isLocal, "test"));
    }

    [Test]
    public async Task A_refusal_has_its_reason()
    {
        await using var node = new StubNode(3, _ => { }, Path) { RefuseHandshake = KvError.WrongCluster };
        (await FailureAsync(node.Address, Timeout)).Code.ShouldBe(KvError.WrongCluster);
    }

    [Test]
    public async Task An_address_without_a_listener_is_named_in_the_error()
    {
        var node = new StubNode(3, _ => { }, Path);
        await node.DisposeAsync();
        var failure = await FailureAsync(node.Address, Timeout);
        (failure.Code, failure.Message).ShouldBe((KvError.Unreachable, $"{node.Address}: {(isLocal ? "no process listens there" : "Connection refused")}"));
    }

    /// <summary>A caller that took this for silence would consider the node dead.</summary>
    [Test]
    public async Task A_process_without_descriptors_says_nothing_of_the_node()
    {
        await using var node = new StubNode(3, _ => { }, Path);
        await Dialler.DialAsync(node.Address, new Hello(), Timeout, CancellationToken.None);
        KvException? failure = null;
        using (new NoDescriptors())
        {
            try
            {
                await Dialler.DialAsync(node.Address, new Hello(), Timeout, CancellationToken.None);
            }
            catch (KvException e)
            {
                failure = e;
            }
        }

        failure.ShouldNotBeNull().Code.ShouldBe(KvError.Overloaded);
        failure.Message.ShouldStartWith($"{node.Address}: ");
    }

    [Test]
    public async Task Silence_ends_with_the_timeout()
    {
        EndPoint at = isLocal ? new UnixDomainSocketEndPoint(Path!) : new IPEndPoint(IPAddress.Loopback, 0);
        using var silent = new Socket(at.AddressFamily, SocketType.Stream, ProtocolType.IP);
        silent.Bind(at);
        silent.Listen();
        var address = silent.LocalEndPoint!.ToString()!;
        var failure = await FailureAsync(address, TimeSpan.FromMilliseconds(50));
        (failure.Code, failure.Message).ShouldBe((KvError.Unreachable, $"{address}: no answer within 50 ms"));
    }

    private static async Task<KvException> FailureAsync(string address, TimeSpan timeout) =>
        await Should.ThrowAsync<KvException>(() => Dialler.DialAsync(address, new Hello(), timeout, CancellationToken.None));
}
