using System.Security.Cryptography;
using Google.Protobuf;
using KvStore.Core.Node.Etcd.Messages;
using KvStore.Daemon.Etcd.Transport;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Etcd;

internal sealed class JsonPiecesTests
{
    [Test]
    public void The_pieces_of_a_record_are_its_text(
        [Values(0, 12_288, 12_289, 12_290, 24_576, 100_000)] int bytes, [Values(0, -7)] long lease)
    {
        var record = RecordOf(bytes, lease);
        JsonFraming.FormatInPieces(record).SelectMany(piece => piece.ToArray())
            .ShouldBe(JsonFraming.Format(record).ToArray());
    }

    [Test]
    public void The_pieces_of_a_large_value_take_little_memory()
    {
        var record = RecordOf(1 << 20, lease: 7);
        var text = JsonFraming.Format(record);
        var before = GC.GetAllocatedBytesForCurrentThread();
        var length = JsonFraming.FormatInPieces(record).Sum(piece => piece.Length);
        (GC.GetAllocatedBytesForCurrentThread() - before).ShouldBeLessThan(100_000);
        length.ShouldBe(text.Length);
    }

    private static KeyValue RecordOf(int bytes, long lease) => new()
    {
        Key = ByteString.CopyFromUtf8("key"),
        CreateRevision = 2,
        ModRevision = 3,
        Version = 1,
        Value = ByteString.CopyFrom(RandomNumberGenerator.GetBytes(bytes)),
        Lease = lease,
    };
}
