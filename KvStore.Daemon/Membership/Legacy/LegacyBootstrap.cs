using System.Diagnostics;
using KvStore.Daemon.Config;
using KvStore.Daemon.Peers;
using KvStore.Protocol.Client;
using KvStore.Protocol.Legacy;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Membership.Legacy;

/// <summary>
/// `cluster init --nodes` of commit f1293fbd, on top of today's bootstrap: the first named node founds the cluster, and the others join it in order.
/// The node that the client asks drives this. It keeps no state, because every step can be repeated.
/// </summary>
internal sealed class LegacyBootstrap(LegacyBootstrapSteps own, KvdConfig config) : IDisposable
{
    private static readonly TimeSpan s_replyWithin = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan s_pollInterval = TimeSpan.FromMilliseconds(50);

    /// <summary>Scripts on several hosts may send the same request at once. One of them forms the cluster.</summary>
    private readonly SemaphoreSlim _driving = new(1);

    /// <exception cref="KvException">A node refuses, or cannot be reached.</exception>
    public async Task<BootstrapReply> AnswerAsync(BootstrapRequest request)
    {
        if (request.Step is not (BootstrapStep.Form or BootstrapStep.Abort)) return await own.TakeAsync(request);
        own.RequireOpen();
        if (request.Members.FirstOrDefault(member => !HostPort.TryParse(member, out _)) is { } wrong)
            throw new KvException(KvError.InvalidRequest, $"'{wrong}' is not HOST:PORT");
        await _driving.WaitAsync();
        try
        {
            return request.Step == BootstrapStep.Form ? await FormAsync(request) : await AbortAsync(request);
        }
        finally
        {
            _driving.Release();
        }
    }

    public void Dispose() => _driving.Dispose();

    private async Task<BootstrapReply> FormAsync(BootstrapRequest request)
    {
        var start = Stopwatch.GetTimestamp();
        var nodes = await ProbeAsync(request);
        if (nodes.DistinctBy(node => node.Boot).Count() < nodes.Length)
            throw new KvException(KvError.InvalidRequest, "two of the addresses lead to the same node");
        var seed = await AskAsync(request.Members[0], request with { Step = BootstrapStep.Found });
        try
        {
            // Without an invitation, the founder is a member already, and the others fetch the cluster file by themselves.
            if (seed.Invitation.Length > 0)
            {
                foreach (var member in request.Members.Skip(1))
                    await AskAsync(member, request with { Step = BootstrapStep.Join, Members = [member], Invitation = seed.Invitation });
            }

            while (true)
            {
                nodes = await ProbeAsync(request);
                var isFormed = Array.TrueForAll(nodes, node => node.IsFormed);
                if (isFormed || Stopwatch.GetElapsedTime(start) >= s_replyWithin) return nodes[0] with { IsFormed = isFormed };
                await Task.Delay(s_pollInterval);
            }
        }
        catch (KvException failure) when (failure.Code == KvError.Unavailable)
        {
            // All nodes may have arrived, and then the cluster exists.
            throw new KvException(KvError.Unavailable, failure.Message, Outcome.Unknown);
        }
    }

    /// <summary>The founder comes first: after it has given up, the cluster cannot begin. One of the others that is down does not hold up the rest.</summary>
    private async Task<BootstrapReply> AbortAsync(BootstrapRequest request)
    {
        var release = request with { Step = BootstrapStep.Release };
        await AskAsync(request.Members[0], release);
        await Task.WhenAll(request.Members.Skip(1).Select(member => AskAsync(member, release)));
        return new BootstrapReply { ClusterId = request.ClusterId, Partitions = request.Partitions };
    }

    private Task<BootstrapReply[]> ProbeAsync(BootstrapRequest request) =>
        Task.WhenAll(request.Members.Select(member => AskAsync(member, request with { Step = BootstrapStep.Probe })));

    /// <exception cref="KvException">The node's refusal, or <see cref="KvError.Unavailable"/> if it gave no answer.</exception>
    private async Task<BootstrapReply> AskAsync(string address, BootstrapRequest step)
    {
        if (address == $"{config.Advertise}") return await own.TakeAsync(step);
        using var body = new FrameBuffer();
        step.Encode(body);
        try
        {
            var members = MemberClient.OverSockets(new PeerTimeouts(config.TimeoutMs));
            return await members.AskAsync(
                address, new Hello { Name = BuildInfo.Version }, FrameType.Bootstrap, body.Written.ToArray(), BootstrapReply.Decode,
                members.Timeouts.Handshake, null, CancellationToken.None);
        }
        catch (KvException failure) when (failure.Code is not (KvError.AlreadyInitialized or KvError.Unauthorized or KvError.InvalidRequest))
        {
            var message = failure.Message.Contains(address, StringComparison.Ordinal) ? failure.Message : $"{address}: {failure.Message}";
            throw new KvException(KvError.Unavailable, message)
            {
                Advice = "repeat the command when all nodes can be reached",
            };
        }
    }
}
