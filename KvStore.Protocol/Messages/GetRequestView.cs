using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>One key of a get, as the frame has it.</summary>
internal readonly ref struct GetKeyView
{
    public required ReadOnlySpan<byte> Key { get; init; }

    /// <summary><see cref="WireRevision.None"/> = any state is good enough.</summary>
    public required WireRevision AtLeast { get; init; }
}

/// <summary>A get request that is read in place, and valid as long as the body. The layout is at <see cref="GetRequest"/>.</summary>
internal readonly ref partial struct GetRequestView
{
    private readonly ReadOnlySpan<byte> _keys;

    private GetRequestView(ReadOnlySpan<byte> encoded, ReadConsistency consistency, bool sizesOnly, int count, ReadOnlySpan<byte> keys)
    {
        Encoded = encoded;
        Consistency = consistency;
        SizesOnly = sizesOnly;
        Count = count;
        _keys = keys;
    }

    /// <summary>The whole body.</summary>
    public ReadOnlySpan<byte> Encoded { get; }

    public ReadConsistency Consistency { get; }

    /// <summary>
    /// The answers have <see cref="ReadResult.OmittedBytes"/> instead of values.
    /// </summary>
    public bool SizesOnly { get; }

    public int Count { get; }

    /// <summary>The first key. Most requests have only this one.</summary>
    public GetKeyView First
    {
        get
        {
            var reader = new WireReader(_keys);
            return ReadKey(ref reader);
        }
    }

    /// <exception cref="WireException">Truncated or malformed. <see cref="Check()"/> checks the limits.</exception>
    public static GetRequestView Decode(ReadOnlySpan<byte> body)
    {
        var reader = new WireReader(body);
        var consistency = reader.ReadReadConsistency();
        var sizesOnly = reader.ReadFlags(known: GetRequest.SizesOnlyFlag) != 0;
        var count = reader.ReadCount(GetRequest.KeyMinSize);
        if (count == 0) throw new WireException(WireError.Malformed, "a get without a key");
        var start = reader.Position;
        for (var i = 0; i < count; i++) ReadKey(ref reader);
        reader.End();
        return new GetRequestView(body, consistency, sizesOnly, count, body[start..]);
    }

    /// <summary>Checks the request against the contract's limits. Null if nothing is wrong.</summary>
    public RequestFault? Check()
    {
        if (Count > Limits.GetKeys) return RequestFault.TooLarge($"{Count} keys are more than {Limits.GetKeys}: send several gets");
        var position = 0;
        foreach (var key in this)
        {
            if (RequestFault.OfKey(key.Key) is { } fault) return fault with { Operation = position };
            position++;
        }

        return null;
    }

    public Enumerator GetEnumerator() => new(_keys, Count);

    private static GetKeyView ReadKey(scoped ref WireReader reader)
    {
        var length = reader.ReadUInt16();
        var atLeast = reader.ReadBool() ? WireRevision.Read(ref reader) : WireRevision.None;
        return new GetKeyView { AtLeast = atLeast, Key = reader.ReadBytes(length) };
    }

    /// <summary>Enumerates the keys.</summary>
    public ref struct Enumerator
    {
        private WireReader _reader;
        private int _left;

        internal Enumerator(ReadOnlySpan<byte> keys, int count)
        {
            _reader = new WireReader(keys);
            _left = count;
        }

        public GetKeyView Current { get; private set; }

        public bool MoveNext()
        {
            if (_left == 0) return false;
            _left--;
            Current = ReadKey(ref _reader);
            return true;
        }
    }
}
