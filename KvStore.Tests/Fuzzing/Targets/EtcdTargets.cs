using System.Buffers.Binary;
using System.Text;
using Google.Protobuf;
using KvStore.Core.Node.Etcd;
using KvStore.Core.Node.Etcd.Messages;
using KvStore.Daemon.Etcd.Transport;
using KvStore.Daemon.Listeners.Http;
using KvStore.Protocol.Wire;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using static KvStore.Tests.Protocol.Messages.RandomValues;

namespace KvStore.Tests.Fuzzing.Targets;

/// <summary>What etcd's clients send to the listener, and what the listener exchanges with the primary.</summary>
internal static class EtcdTargets
{
    /// <summary>The requests of the listener: how to make each, and how to parse and check it.</summary>
    private static readonly (Func<Random, IMessage> Make, Func<IMessageFraming, byte[], IMessage> Parse)[] Requests =
    [
        Request(Range, request => new EtcdCall { Range = request }),
        Request(Put, request => new EtcdCall { Put = request }),
        Request(Delete, request => new EtcdCall { DeleteRange = request }),
        Request(r => Txn(r, r.Next(4)), request => new EtcdCall { Txn = request }),
        Request(r => new CompactionRequest { Revision = r.Next() }, request => new EtcdCall { Compact = request }),
        Request(r => new LeaseGrantRequest { TTL = r.Next(600), ID = 1 + r.Next(9) }, request => new EtcdCall { LeaseGrant = request }),
        Request(r => new LeaseId { ID = r.NextInt64() }, request => new EtcdCall { LeaseRevoke = request }),
        Request(r => new LeaseTimeToLiveRequest { ID = r.NextInt64(), Keys = true }, request => new EtcdCall { LeaseTimeToLive = request }),
        Request(Watch, null),
        Request(r => new AuthenticateRequest { Name = Text(r), Password = Text(r) }, null),
        Request(r => new AlarmRequest { Action = (AlarmRequest.Types.Action)r.Next(3) }, null),
    ];

    private static readonly string[] JsonFields =
        ["key", "range_end", "limit", "sort_order", "keys_only", "success", "compare", "create_request", "filters", "name", "TTL", "request_txn", "other"];

    /// <summary>Values that changing single bytes rarely makes.</summary>
    private static readonly string[] JsonValues =
    [
        "null", "[null]", "[[]]", "[{}]", "{}", "true", "\"\"", "-0", "1.5", "1e400", "1e19", "\"1e19\"", "\"NaN\"", "-9223372036854775809", "2147483648",
        "\"\\ud800\"", "\"\\udc00\\ud800\"", "\"\\u0000\"", "\"\\u12\"", "\"YQ\"", "\"-_8=\"", "\"====\"", "[1,\"NOPUT\",null]", "[}", "1e-400", "01",
    ];

    /// <summary>Kestrel's own check of an authority. No public one has the same rules.</summary>
    private static readonly Func<string, bool> KestrelAccepts = typeof(KestrelServer).Assembly
        .GetType("Microsoft.AspNetCore.Server.Kestrel.Core.Internal.Infrastructure.HttpUtilities", throwOnError: true)!
        .GetMethod("IsHostHeaderValid")!.CreateDelegate<Func<string, bool>>();

    public static IEnumerable<IDecoderTarget> All =>
    [
        Framing("etcd-grpc", nameof(GrpcFraming), () => new GrpcFraming(), message => Framed(message.ToByteArray())),
        Framing("etcd-json", nameof(JsonFraming), () => new JsonFraming(), message => JsonFraming.Format(message).ToArray()),
        new DecoderTarget
        {
            Name = "etcd-json-values",
            Covers = [],
            Valid = random => [(byte)random.Next(Requests.Length), (byte)(JsonFields.Length - 1), 0],
            Read = ReadJsonValues,
            Refuses = [typeof(EtcdException)],

            // The target itself builds a request.
            StatedBytes = 1 << 20,
            BytesPerByte = 4000,
        },
        new DecoderTarget
        {
            Name = "etcd-nesting",
            Covers = [],

            // Groups (1) are never valid in a transaction. Mutations reach them.
            Valid = random => [random.GetItems<byte>([0, 2, 3], 1)[0], (byte)random.Next(1, 30), 0],
            Read = ReadNested,
            Refuses = [typeof(EtcdException)],

            // The target itself builds a request of up to 2 MiB.
            StatedBytes = 64 << 20,
        },
        new DecoderTarget
        {
            Name = "etcd-txn-size",
            Covers = [$"{nameof(TxnSize)}.{nameof(TxnSize.Check)}"],
            Valid = random => Txn(random, random.Next(5)).ToByteArray(),
            Read = ReadTxnSize,
            Refuses = [typeof(EtcdException), typeof(InvalidProtocolBufferException)],
            BytesPerByte = 400,
            RoundTrips = true,
        },
        new DecoderTarget
        {
            Name = "etcd-call",
            Covers = [],
            Valid = RandomCall,
            Read = bytes => Decoded.Of(Checked(EtcdCall.Parser.ParseFrom(bytes.Span)).ToByteArray()),
            Refuses = [typeof(InvalidProtocolBufferException), typeof(EtcdException)],
            BytesPerByte = 400,
            RoundTrips = true,
        },
        new DecoderTarget
        {
            Name = "etcd-call-reply",
            Covers = [$"{nameof(CallReply)}.{nameof(CallReply.Decode)}"],
            Valid = random => [(byte)GrpcCode.Ok, .. new PutResponse { PrevKv = new KeyValue { Key = Key(random) } }.ToByteArray()],
            Read = bytes =>
            {
                _ = CallReply.RevisionOf(bytes.Span);
                return Decoded.Of([(byte)GrpcCode.Ok, .. CallReply.Decode(bytes).Span]);
            },
            Refuses = [typeof(EtcdException)],
            RoundTrips = true,
        },
        new DecoderTarget
        {
            Name = "grpc-timeout",
            Covers = [$"{nameof(GrpcTimeout)}.{nameof(GrpcTimeout.Parse)}"],
            Valid = random => Encoding.ASCII.GetBytes($"{(random.Next(4) == 0 ? 99_999_999 : random.Next(100_000))}{"HMSmun"[random.Next(6)]}"),
            Read = bytes => GrpcTimeout.Parse(Encoding.Latin1.GetString(bytes.Span)) is { } time ? new Digest().Add(time.Ticks).Done() : Decoded.Refused,
        },
        new DecoderTarget
        {
            Name = "http-authority",
            Covers = [nameof(AuthorityEncoding)],
            Valid = random => Encoding.ASCII.GetBytes(
                random.GetItems(["", "http://", "etcd-endpoints://0xc0/", "#initially=["], 1)[0] + random.GetItems(["a-1.b:2379", "[::1]:1", "c"], 1)[0]),
            Read = ReadAuthority,
            RoundTrips = true,
        },
    ];

    private static (Func<Random, IMessage>, Func<IMessageFraming, byte[], IMessage>) Request<T>(Func<Random, T> make, Func<T, EtcdCall>? wrap)
        where T : class, IMessage<T>, new() =>
        (make, (framing, message) => wrap is null ? framing.Parse<T>(message) : Checked(wrap(framing.Parse<T>(message))));

    private static EtcdCall Checked(EtcdCall call) => EtcdValidation.Of(call).Accesses.TrueForAll(access => access.Keys.Start.Span.StartsWith(EtcdKeys.Prefix))
        ? call
        : throw new InvalidOperationException("a call reaches keys that are not etcd's");

    /// <summary>The input is a byte that selects the request, a byte that seeds the splits, and the body.</summary>
    private static DecoderTarget Framing(string name, string covers, Func<IMessageFraming> create, Func<IMessage, byte[]> encode) => new()
    {
        Name = name,
        Covers = [covers],
        Valid = random =>
        {
            // Transactions have the most structure.
            var kind = random.Next(2) == 0 ? 3 : random.Next(Requests.Length);
            return [(byte)kind, (byte)random.Next(256), .. RandomList(random, 3, Requests[kind].Make, 1).SelectMany(encode)];
        },
        Read = bytes =>
        {
            if (bytes.Span is not [var kind, var seed, .. var body]) return Decoded.Refused;
            var random = new Random(seed);
            var split = ReadBody(create(), kind, body, () => 1 + random.Next(1 << random.Next(8)));
            var whole = ReadBody(create(), kind, body, () => int.MaxValue);
            return split.Meaning.AsSpan().SequenceEqual(whole.Meaning) ? split : throw new InvalidOperationException("the splits change the messages");
        },
        Refuses = [typeof(EtcdException)],
        BytesPerByte = 4000,
    };

    private static Decoded ReadBody(IMessageFraming framing, int kind, ReadOnlySpan<byte> body, Func<int> nextSize)
    {
        var digest = new Digest();
        for (var (start, at) = (0, 0); at < body.Length;)
        {
            var size = Math.Min(nextSize(), body.Length - at);
            var taken = framing.Take(body.Slice(at, size), out var isComplete);
            if (taken < 1 || taken > size || (taken < size && !isComplete)) throw new InvalidOperationException($"it takes {taken} of {size} bytes");
            at += taken;
            if (!isComplete) continue;
            digest.Add(Requests[kind % Requests.Length].Parse(framing, body[start..at].ToArray()).ToByteArray());
            start = at;
        }

        return digest.Add(framing.IsBetweenMessages).Done($"{kind % Requests.Length}");
    }

    /// <summary>The input is a byte that selects the request, and two bytes for each field and its value.</summary>
    private static Decoded ReadJsonValues(ReadOnlyMemory<byte> input)
    {
        if (input.Span is not [var kind, .. var choices]) return Decoded.Refused;
        var fields = choices.ToArray().Chunk(2).Select(two => $"\"{JsonFields[two[0] % JsonFields.Length]}\":{JsonValues[two[^1] % JsonValues.Length]}");
        var valid = JsonFraming.Format(Requests[kind % Requests.Length].Make(new Random(kind)));
        var text = $"{{{string.Join(',', [.. fields, Encoding.UTF8.GetString(valid.Span[1..^1])]).TrimEnd(',')}}}";
        return ReadBody(new JsonFraming(), kind, Encoding.UTF8.GetBytes(text), () => int.MaxValue);
    }

    /// <summary>The input is a byte that selects what is nested, and the depth (u16). A stack overflow would end the test run.</summary>
    private static Decoded ReadNested(ReadOnlyMemory<byte> input)
    {
        if (input.Length < 3) return Decoded.Refused;
        var (kind, depth) = (input.Span[0] % 4, BinaryPrimitives.ReadUInt16LittleEndian(input.Span[1..]));
        var body = kind switch
        {
            0 => Framed(NestedTransactions(depth)),

            // The start and the end of a group with the unknown number 15.
            1 => Framed(Nested("{", "", "|")),
            2 => Nested("{\"success\":[{\"request_txn\":", "{}", "}]}"),
            _ => [.. "{\"other\":"u8, .. Nested("[", "1", "]"), (byte)'}'],
        };
        return ReadBody(kind < 2 ? new GrpcFraming() : new JsonFraming(), kind: 3, body, () => 4096);

        byte[] Nested(string open, string inner, string close) =>
            Encoding.ASCII.GetBytes(new StringBuilder().Insert(0, open, depth).Append(inner).Append(new StringBuilder().Insert(0, close, depth)).ToString());
    }

    /// <summary>It writes from the inside out, because the encoder would need the stack.</summary>
    private static byte[] NestedTransactions(int depth)
    {
        var reversed = new List<byte>();
        var length = new byte[Core.Storage.Varint.MaxBytes];
        for (var level = 0; level < 2 * depth; level++)
        {
            for (var left = Core.Storage.Varint.Write(length, (ulong)reversed.Count); left > 0; left--) reversed.Add(length[left - 1]);
            var field = level % 2 == 0 ? RequestOp.RequestTxnFieldNumber : TxnRequest.SuccessFieldNumber;
            reversed.Add((byte)WireFormat.MakeTag(field, WireFormat.WireType.LengthDelimited));
        }

        reversed.Reverse();
        return [.. reversed];
    }

    /// <summary>The check must count every operation that the parser makes, and no others if the encoding is the usual one.</summary>
    private static Decoded ReadTxnSize(ReadOnlyMemory<byte> input)
    {
        TxnSize.Check(input.Span);
        var txn = TxnRequest.Parser.WithDiscardUnknownFields(true).ParseFrom(input.Span);
        var (usual, room) = (txn.ToByteArray(), TxnSize.MaxOperations - OperationsOf(txn));
        if (room < 0 || PassesWith(input.Span, room + 1)) throw new InvalidOperationException("the parser makes operations that were not counted");
        return PassesWith(usual, room) ? Decoded.Of(usual) : throw new InvalidOperationException("a transaction within the limit is refused");
    }

    private static int OperationsOf(TxnRequest txn) =>
        txn.Compare.Count + txn.Success.Concat(txn.Failure).Sum(operation => 1 + (operation.RequestTxn is { } nested ? OperationsOf(nested) : 0));

    /// <summary>Returns whether a transaction passes the check after empty comparisons were appended.</summary>
    private static bool PassesWith(ReadOnlySpan<byte> txn, int comparisons)
    {
        var padded = new byte[txn.Length + (2 * comparisons)];
        txn.CopyTo(padded);
        var tag = (byte)WireFormat.MakeTag(TxnRequest.CompareFieldNumber, WireFormat.WireType.LengthDelimited);
        for (var at = txn.Length; at < padded.Length; at += 2) padded[at] = tag;
        try
        {
            TxnSize.Check(padded);
            return true;
        }
        catch (EtcdException)
        {
            return false;
        }
    }

    private static byte[] Framed(byte[] message)
    {
        byte[] framed = [0, 0, 0, 0, 0, .. message];
        BinaryPrimitives.WriteInt32BigEndian(framed.AsSpan(1), message.Length);
        return framed;
    }

    private static Decoded ReadAuthority(ReadOnlyMemory<byte> input)
    {
        var authority = AuthorityEncoding.Select(":authority")!.GetString(input.Span);
        return KestrelAccepts(authority) && input.Span.EndsWith(Encoding.ASCII.GetBytes(authority))
            ? Decoded.Of(Encoding.ASCII.GetBytes(authority))
            : throw new InvalidOperationException($"'{authority}' is not the host at the end of the input");
    }

    private static byte[] RandomCall(Random r)
    {
        var call = r.Next(6) switch
        {
            0 => new EtcdCall { Range = Range(r) },
            1 => new EtcdCall { Put = Put(r) },
            2 => new EtcdCall { DeleteRange = Delete(r) },
            3 => new EtcdCall { LeaseGrant = new LeaseGrantRequest { TTL = r.Next(600), ID = 1 + r.Next(9) } },
            _ => new EtcdCall { Txn = Txn(r, r.Next(4)) },
        };
        (call.ClusterId, call.MemberId) = (U64(r), U64(r));
        call.Prefixes.AddRange(RandomList(r, 2, Key));
        return call.ToByteArray();
    }

    /// <summary>Keys are long enough to differ, and no deletion reaches those of puts, because a transaction must not write a key twice.</summary>
    private static ByteString Key(Random r) => ByteString.CopyFrom([(byte)'k', .. Blob(r, 12, 6)]);

    private static ByteString End(Random r) => r.Next(3) switch { 0 => ByteString.Empty, 1 => ByteString.CopyFrom(0), _ => Key(r) };

    private static RangeRequest Range(Random r) => new()
    {
        Key = Key(r),
        RangeEnd = End(r),
        Limit = r.Next(3),
        Revision = r.Next(3),
        SortOrder = (SortOrder)r.Next(3),
        SortTarget = (SortTarget)r.Next(5),
        KeysOnly = r.Next(2) == 0,
    };

    private static PutRequest Put(Random r) => new() { Key = Key(r), Value = ByteString.CopyFrom(Blob(r, 30)), Lease = r.Next(2), PrevKv = r.Next(2) == 0 };

    private static DeleteRangeRequest Delete(Random r) =>
        new() { Key = ByteString.CopyFromUtf8($"d{r.Next(9)}"), RangeEnd = ByteString.CopyFromUtf8(r.Next(2) == 0 ? "" : "e") };

    private static WatchRequest Watch(Random r) => r.Next(3) == 0
        ? new() { CancelRequest = new WatchCancelRequest { WatchId = r.Next(9) } }
        : new() { CreateRequest = new WatchCreateRequest { Key = Key(r), RangeEnd = End(r), Filters = { (WatchCreateRequest.Types.Filter)r.Next(2) } } };

    private static TxnRequest Txn(Random r, int depth) => new()
    {
        Compare = { RandomList(r, 2, x => new Compare { Key = Key(x), Target = (Compare.Types.Target)x.Next(5), ModRevision = x.Next(9) }) },
        Success = { RandomList(r, 3, x => Operation(x, depth)) },
        Failure = { RandomList(r, 2, x => Operation(x, depth)) },
    };

    private static RequestOp Operation(Random r, int depth) => r.Next(depth > 0 ? 5 : 3) switch
    {
        0 => new RequestOp { RequestRange = Range(r) },
        1 => new RequestOp { RequestPut = Put(r) },
        2 => new RequestOp { RequestDeleteRange = Delete(r) },
        _ => new RequestOp { RequestTxn = Txn(r, depth - 1) },
    };
}
