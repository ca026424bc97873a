using System.Net;
using System.Net.Sockets;
using System.Numerics;
using KvStore.Core.Io.Loops;
using KvStore.Protocol.Links;

namespace KvStore.Core.Io;

/// <summary>The event loops of a node. Each owns some of its partitions, and serves some of its connections.</summary>
/// <param name="count">The number of loops, see <see cref="CountFor"/>.</param>
/// <param name="onFatal">See <see cref="EventLoop"/>.</param>
internal sealed class EventLoops(int count, Action<Exception> onFatal) : IDisposable
{
    private const int Most = 16;

    private readonly EventLoop[] _loops = [.. Enumerable.Range(0, count).Select(i => new EventLoop($"loop-{i}", onFatal))];

    /// <summary>
    /// One for every four processors, because the log, the disk and reads need the others. A power of two.
    /// </summary>
    public static int CountFor(int processors) => Math.Min(Most, 1 << BitOperations.Log2((uint)Math.Max(1, processors / 4)));

    public EventLoop this[int shard] => _loops[shard % _loops.Length];

    /// <summary>Takes over a connected socket.</summary>
    public LoopLink Serve(Socket socket) => new(LeastBusy, socket);

    /// <summary>Connects to the first address that answers.</summary>
    /// <exception cref="SocketException">The name is not known.</exception>
    /// <exception cref="IOException">No address answers.</exception>
    public async Task<(LoopLink Link, IPEndPoint Remote)> ConnectAsync(EndPoint to, CancellationToken cancellation)
    {
        IPEndPoint[] addresses = to is DnsEndPoint name
            ? [.. (await DnsCache.Shared.ResolveAsync(name.Host, cancellation).ConfigureAwait(false)).Select(address => new IPEndPoint(address, name.Port))]
            : [(IPEndPoint)to];
        return await HappyEyeballs.ConnectAsync(addresses, (remote, lost) => LoopLink.ConnectAsync(LeastBusy, remote, lost), cancellation)
            .ConfigureAwait(false);
    }

    public void Dispose()
    {
        foreach (var loop in _loops) loop.Dispose();
    }

    private EventLoop LeastBusy => _loops.MinBy(loop => loop.Sources)!;
}
