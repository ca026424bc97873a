using System.Buffers;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;
using static KvStore.Tests.Protocol.Client.ClientOutcomeTests;

namespace KvStore.Tests.Protocol.Client;

/// <summary>This client with nodes of a later release, which say more than it knows.</summary>
internal sealed class LaterReleaseTests
{
    private const FrameType Unknown = (FrameType)0x3d;
    private static readonly byte[] Key = "k"u8.ToArray();

    [Test]
    public async Task Frames_and_fields_that_it_does_not_know_are_passed_over()
    {
        var nodes = StubNode.Cluster(3, 16, (node, request) =>
        {
            request.Connection.Send(Unknown, 0, Surplus);
            request.Connection.Send(Unknown, request.Id, Surplus);
            request.Connection.Send(FrameType.GetReply, request.Id + 1_000_000, Surplus);
            request.Reply(FrameType.GetReply, output =>
            {
                output.Write(LongerAnswer([7, 8], node.Node));
                Surplus(output);
            });
        });
        foreach (var node in nodes) node.SaysMore = true;
        await using var client = await Connect(nodes);
        var read = await client.GetAsync(Key);
        read.Value.ToArray().ShouldBe([7, 8]);
        client.HasOpenConnection.ShouldBeTrue();
        await Stop(nodes);
    }

    [Test]
    public async Task A_new_topology_is_asked_for_as_soon_as_a_node_speaks_of_it()
    {
        var nodes = StubNode.Cluster(3, 16, (node, request) => request.Found([1], node.Node));
        await using var client = await Connect(nodes);
        await client.GetAsync(Key);
        client.KnownTopology!.Version.ShouldBe(1UL);
        var next = StubNode.TopologyOf(nodes, 16, version: 2);
        foreach (var node in nodes) node.Topology = next;
        foreach (var node in nodes) node.Tell(FrameType.TopologyChanged, new TopologyChanged(2).Encode);
        await Eventually.HoldsAsync(() => client.KnownTopology.Version == 2, Eventually.Promptly);
        await Stop(nodes);
    }

    private static void Surplus(IBufferWriter<byte> output) => output.Write<byte>([1, 2, 3, 4, 5]);

    /// <summary>A reply with one answer that has a flag and a field more than this release knows.</summary>
    private static byte[] LongerAnswer(byte[] value, ushort servedBy)
    {
        var output = new ArrayBufferWriter<byte>();

        // With its last optional field, the answer has all fields of this release.
        GetReply.Encode(output, [new ReadResult { Found = true, OmittedBytes = 1, Value = value, ServedBy = servedBy, Achieved = ReadConsistency.Local }]);
        byte[] reply = [.. output.WrittenSpan, 9, 9, 9];
        reply[2] += 3; // the length of the answer
        reply[8] |= 128; // its flags
        return reply;
    }
}
