using KvStore.Daemon.Peers;
using KvStore.Protocol.Client;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Tests.Daemon.Peers;

/// <summary>Answers probes as the test says, and records them.</summary>
/// <param name="answer">Gets the address, and whether the probe uses TLS.</param>
internal sealed class ScriptedProbes(Func<string, bool, Task<HelloAck>> answer) : IMemberTransport
{
    public List<(string Address, bool UsesTls)> Sent { get; } = [];

    public MemberClient Client => new(this, default);

    public static KvException TimeoutAt(string address) =>
        new(KvError.Unreachable, $"{address}: no answer within 5000 ms");

    public Task<HelloAck> ProbeAsync(
        string address, Hello hello, TimeSpan timeout, Credentials? credentials, CancellationToken stop)
    {
        Sent.Add((address, credentials is not null));
        return answer(address, credentials is not null);
    }

    public Task<byte[]> RequestAsync(
        string address, Hello hello, FrameType type, ReadOnlyMemory<byte> body, TimeSpan timeout,
        Credentials? credentials, CancellationToken stop) => throw new NotSupportedException();
}
