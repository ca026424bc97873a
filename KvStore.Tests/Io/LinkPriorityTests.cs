using System.Diagnostics;
using System.Net.Sockets;
using KvStore.Core.Io;
using KvStore.Core.Io.Loops;
using KvStore.Protocol.Links;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Io;

internal sealed class LinkPriorityTests
{
    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(20);

    /// <summary>Three clients are ready at once, and each keeps the loop busy. A heartbeat arrives during the first.</summary>
    [TestCase(LinkPriority.High, "client client client peer")]
    [TestCase(LinkPriority.Urgent, "client peer client client")]
    public async Task Only_an_urgent_link_is_read_in_the_middle_of_a_long_iteration(LinkPriority priority, string expected)
    {
        using var loops = new EventLoops(1, e => throw e);
        using var peer = await Connection.OpenAsync(loops);
        using var first = await Connection.OpenAsync(loops);
        using var second = await Connection.OpenAsync(loops);
        using var third = await Connection.OpenAsync(loops);
        Connection[] clients = [first, second, third];
        ((ILink)peer.Link).Prioritize(priority);
        var order = new List<string>();
        Task[] reads = [peer.OnReadAsync(() => order.Add("peer")), .. clients.Select(each => each.OnReadAsync(Serve))];

        // The loop sends the requests itself, so that it finds all of them in one iteration.
        loops[0].Post(new WorkItem(() => Array.ForEach(clients, client => client.Other.Send([1]))));
        await Task.WhenAll(reads).WaitAsync(s_timeout);

        string.Join(' ', order).ShouldBe(expected);

        void Serve()
        {
            order.Add("client");
            if (order.Count == 1) peer.Other.Send([1]);
            var busy = Stopwatch.StartNew();
            SpinWait.SpinUntil(() => busy.ElapsedMilliseconds > 60);
        }
    }

    private sealed record Connection(LoopLink Link, Socket Other) : IDisposable
    {
        public static async Task<Connection> OpenAsync(EventLoops loops)
        {
            using var listener = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
            listener.Bind(new UnixDomainSocketEndPoint(Path.Combine(Path.GetTempPath(), Path.GetRandomFileName())));
            listener.Listen();
            var other = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
            await other.ConnectAsync(listener.LocalEndPoint!);
            return new Connection(loops.Serve(await listener.AcceptAsync()), other);
        }

        /// <summary>The loop runs the action when the first bytes have arrived.</summary>
        public async Task OnReadAsync(Action action)
        {
            await Link.Input.ReadAsync().ConfigureAwait(false);
            action();
        }

        public void Dispose()
        {
            Other.Dispose();
            Link.Dispose();
        }
    }
}
