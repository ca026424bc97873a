using System.Buffers.Binary;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>
/// What an operation has in addition to key and value. All other flags are unknown. A request with an unknown flag is refused, and a replica that
/// finds one in its log halts.
/// </summary>
[Flags]
internal enum OperationFlags : byte
{
    None = 0,

    /// <summary>The operand begins with the expiry.</summary>
    Expiry = 1,

    /// <summary>The operand begins with the id of a lease. It never comes with <see cref="Expiry"/>.</summary>
    Lease = 2,

    /// <summary>The result has the value that the key had before the operation.</summary>
    ReturnsPrevious = 4,

    /// <summary>A put keeps the record's expiry and lease. It never comes with one of its own.</summary>
    KeepsTtl = 16,

    /// <summary>
    /// The expiry of a request is a point in time already. It comes only with <see cref="Expiry"/>, and never in the log, where that is always so.
    /// </summary>
    PointInTime = 128,
}

/// <summary>One operation. It has the same bytes in a write request and in the log of its partition. Valid as long as these bytes.</summary>
/// <remarks>
/// <code>u8 kind, u8 condition, u8 flags, u8 n, u16 key length, u32 value length, operand (n bytes), key, value</code>
/// The operand is u64 expiry or u64 lease if a flag says so, then what the condition compares with. Because n is given, an operation of a later release
/// can be passed over without being understood.
/// </remarks>
internal readonly ref partial struct WriteOperationView
{
    internal const int HeadBytes = 10;

    /// <summary>
    /// Deletes the etcd keys from the key up to and including the value. Only the log has it, so its
    /// number lies far from those of clients.
    /// </summary>
    internal const WriteKind DeleteRange = (WriteKind)128;

    /// <summary>etcd's limit. Only a lease of the etcd listener may exceed <see cref="Limits.LongestLeaseMs"/>.</summary>
    internal const long LongestEtcdLeaseMs = 9_000_000_000_000;

    /// <summary>This limit ensures that the current time plus the longest time to live fits into a timestamp.</summary>
    private const ulong MaxTtlMs = (ulong)long.MaxValue >> 16;

    private WriteOperationView(ReadOnlySpan<byte> encoded) => Encoded = encoded;

    /// <summary>All bytes of the operation. Fields are decoded on demand, because nodes iterate over operations often, mostly for one field.</summary>
    public ReadOnlySpan<byte> Encoded { get; }

    public WriteKind Kind => (WriteKind)Encoded[0];

    public ConditionKind ConditionKind => (ConditionKind)Encoded[1];

    public OperationFlags Flags => (OperationFlags)Encoded[2];

    /// <summary>In milliseconds. In a request it counts from now, unless a flag says otherwise, and in the log from the Unix epoch. 0 = never.</summary>
    public ulong ExpiryMs => LifetimeOf(OperationFlags.Expiry);

    /// <summary>The id of the lease that the operation concerns, or 0.</summary>
    public ulong Lease => LifetimeOf(OperationFlags.Lease);

    public bool ReturnsPrevious => (Flags & OperationFlags.ReturnsPrevious) != 0;

    public bool KeepsTtl => (Flags & OperationFlags.KeepsTtl) != 0;

    /// <summary>The amount of an add, or the time to live of a grant in milliseconds. The operation must have no <see cref="Fault"/>.</summary>
    public long Number => BinaryPrimitives.ReadInt64LittleEndian(Value);

    /// <summary>Whether it is an add whose amount is followed by its <see cref="Bounds"/>.</summary>
    internal bool HasBounds => Kind == WriteKind.Add && Value.Length == 3 * sizeof(long);

    /// <summary>The least and the greatest sum that an add may have.</summary>
    internal (long Min, long Max) Bounds => HasBounds
        ? (BinaryPrimitives.ReadInt64LittleEndian(Value[sizeof(long)..]), BinaryPrimitives.ReadInt64LittleEndian(Value[(2 * sizeof(long))..]))
        : (long.MinValue, long.MaxValue);

    /// <summary>The name of the token that has sent a grant. The primary puts it behind the time to live. It may be empty.</summary>
    internal ReadOnlySpan<byte> Owner => Value[sizeof(long)..];

    /// <summary>Whether the key is the name of a lease, and not the key of a record.</summary>
    public bool IsOnLease => Kind is WriteKind.Grant or WriteKind.Revoke or WriteKind.Renew;

    /// <summary>Whether its effects or its result depend on stored values or on a lease.</summary>
    public bool ReadsState => Kind > WriteKind.Check
        || (Flags & (OperationFlags.Lease | OperationFlags.ReturnsPrevious | OperationFlags.KeepsTtl)) != 0;

    /// <summary>Says which parts of a known operation contradict each other, or is null. Such an operation enters no log.</summary>
    public string? Fault => Kind switch
    {
        _ when (Flags & OperationFlags.Lease) != 0 && Lease == 0 => "0 is not the id of a lease",
        _ when KeepsTtl && (Kind != WriteKind.Put || LifetimeBytes > 0) =>
            "only a put without a time to live and a lease keeps those of the record",
        WriteKind.Put => null,
        WriteKind.Expire => Value.IsEmpty && Lease == 0 ? null : "a change of the expiry has no value and no lease",
        EtcdImportOperations.Put or EtcdImportOperations.Raise => EtcdImportOperations.FaultOf(this),
        WriteKind.Add when Bounds.Min > Bounds.Max => "the min of an add is above its max",
        WriteKind.Add => (Value.Length == sizeof(long) || HasBounds) && Lease == 0 ? null : "an add has an amount of 8 bytes, perhaps bounds, and no lease",
        DeleteRange => Flags == OperationFlags.None && EtcdKeys.Contains(Key) && EtcdKeys.Contains(Value) && Key.SequenceCompareTo(Value) <= 0
            ? null
            : "a range has two ordered etcd keys, and no flag",
        _ when !IsOnLease && (Value.Length > 0 || ExpiryMs != 0) => "only a put has a value or a time to live",
        WriteKind.Delete or WriteKind.Check => Lease == 0 ? null : "only a put attaches a key to a lease",
        _ when Flags != OperationFlags.Lease => "a grant, renewal or revocation has the id of its lease, and no other flag",
        _ when Kind != WriteKind.Revoke && ConditionKind != ConditionKind.None => "a grant or renewal has no condition: add a check to the batch",
        WriteKind.Grant => Value.Length - sizeof(long) is >= 0 and <= AccessToken.MostNameBytes
            && Number is >= Limits.ShortestLeaseMs and <= LongestEtcdLeaseMs
            ? null
            : Limits.LeaseTtlRule,
        _ => Value.IsEmpty ? null : "a renewal or revocation has no value",
    };

    public WriteCondition Condition
    {
        get
        {
            if (!IsKnown) return new WriteCondition(ConditionKind, WireRevision.None);
            var operand = new WireReader(Encoded[(HeadBytes + LifetimeBytes)..KeyAt]);
            return WriteCondition.Read(ConditionKind, ref operand);
        }
    }

    public ReadOnlySpan<byte> Key => Encoded[KeyAt..ValueAt];

    public ReadOnlySpan<byte> Value => Encoded[ValueAt..];

    /// <summary>Whether this release knows what the operation does. If not, its expiry and its condition are unknown, too.</summary>
    public bool IsKnown => IsKnownKind(Kind) && IsKnownFlags(Flags) && ConditionKind <= ConditionKind.IfPresent
        && Encoded[3] == LifetimeBytes + WriteCondition.OperandBytes(ConditionKind);

    /// <summary>Names the unknown part of an operation, for messages.</summary>
    public string Unknown => !IsKnownKind(Kind) ? $"operation {(byte)Kind}"
        : ConditionKind > ConditionKind.IfPresent ? $"condition {(byte)ConditionKind}"
        : !IsKnownFlags(Flags) ? $"operation flag {(byte)(Flags & ~OperationFlags.Expiry)}"
        : $"an operand of {Encoded[3]} bytes for condition {(byte)ConditionKind} with flags {(byte)Flags}";

    private int LifetimeBytes => (Flags & (OperationFlags.Expiry | OperationFlags.Lease)) == 0 ? 0 : sizeof(ulong);

    private int KeyAt => HeadBytes + Encoded[3];

    private int ValueAt => KeyAt + BinaryPrimitives.ReadUInt16LittleEndian(Encoded[4..]);

    /// <summary>Takes the first operation off the bytes. False if they end within it.</summary>
    public static bool TryTake(scoped ref ReadOnlySpan<byte> bytes, out WriteOperationView operation)
    {
        operation = default;
        if (bytes.Length < HeadBytes || SizeOf(bytes) is var size && size > bytes.Length) return false;
        operation = new WriteOperationView(bytes[..(int)size]);
        bytes = bytes[(int)size..];
        return true;
    }

    /// <summary>Changes the times to live of consecutive operations into points in time, as the log needs them.</summary>
    /// <param name="nowMs">Milliseconds since the Unix epoch.</param>
    public static void MakeExpiriesAbsolute(Span<byte> operations, long nowMs)
    {
        for (; operations.Length > 0; operations = operations[(int)SizeOf(operations)..])
        {
            if (((OperationFlags)operations[2] & OperationFlags.Expiry) == 0) continue;
            var expiry = operations[HeadBytes..];
            var isPointInTime = ((OperationFlags)operations[2] & OperationFlags.PointInTime) != 0;
            operations[2] &= unchecked((byte)~OperationFlags.PointInTime);
            var expiryMs = Math.Min(BinaryPrimitives.ReadUInt64LittleEndian(expiry), MaxTtlMs);
            BinaryPrimitives.WriteUInt64LittleEndian(expiry, expiryMs + (isPointInTime ? 0 : (ulong)nowMs));
        }
    }

    internal static void Write(
        ref WireWriter writer, WriteKind kind, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, ulong expiryMs, in WriteCondition condition,
        bool isPointInTime = false, ulong lease = 0, bool returnsPrevious = false, bool keepsTtl = false)
    {
        var flags = (expiryMs == 0 ? OperationFlags.None : isPointInTime ? OperationFlags.Expiry | OperationFlags.PointInTime : OperationFlags.Expiry)
            | (lease == 0 ? OperationFlags.None : OperationFlags.Lease) | (returnsPrevious ? OperationFlags.ReturnsPrevious : OperationFlags.None);
        if (keepsTtl) flags |= OperationFlags.KeepsTtl;
        var lifetime = Math.Max(expiryMs, lease);
        writer.UInt8((byte)kind);
        writer.UInt8((byte)condition.Kind);
        writer.UInt8((byte)flags);
        writer.UInt8((byte)((lifetime > 0 ? sizeof(ulong) : 0) + WriteCondition.OperandBytes(condition.Kind)));
        writer.UInt16(checked((ushort)key.Length));
        writer.UInt32((uint)value.Length);
        if (lifetime > 0) writer.UInt64(lifetime);
        condition.Write(ref writer);
        writer.Bytes(key);
        writer.Bytes(value);
    }

    private static bool IsKnownKind(WriteKind kind) =>
        kind is (>= WriteKind.Put and <= WriteKind.Renew) or DeleteRange
            or EtcdImportOperations.Put or EtcdImportOperations.Raise;

    private static bool IsKnownFlags(OperationFlags flags) =>
        (flags & ~(OperationFlags.ReturnsPrevious | OperationFlags.KeepsTtl))
        is OperationFlags.None or OperationFlags.Expiry or (OperationFlags.Expiry | OperationFlags.PointInTime) or OperationFlags.Lease;

    private ulong LifetimeOf(OperationFlags flag) => (Flags & flag) != 0 && IsKnown ? BinaryPrimitives.ReadUInt64LittleEndian(Encoded[HeadBytes..]) : 0;

    private static long SizeOf(ReadOnlySpan<byte> operation) =>
        HeadBytes + operation[3] + BinaryPrimitives.ReadUInt16LittleEndian(operation[4..]) + (long)BinaryPrimitives.ReadUInt32LittleEndian(operation[6..]);
}

/// <summary>Consecutive operations, for <c>foreach</c>. The caller has checked that this number is there.</summary>
internal ref struct WriteOperations(int count, ReadOnlySpan<byte> bytes)
{
    private ReadOnlySpan<byte> _rest = bytes;
    private WriteOperationView _current;
    private int _left = count;

    public readonly WriteOperationView Current => _current;

    /// <summary>Whether the operations name more than one lease, which no batch may.</summary>
    public readonly bool MixLeases
    {
        get
        {
            ulong lease = 0;
            foreach (var operation in this)
            {
                if (lease == 0) lease = operation.Lease;
                else if (operation.Lease != 0 && operation.Lease != lease) return true;
            }

            return false;
        }
    }

    /// <summary>The bytes behind the last operation.</summary>
    internal readonly ReadOnlySpan<byte> Trailer
    {
        get
        {
            var all = this;
            while (all.MoveNext())
            {
            }

            return all._rest;
        }
    }

    public readonly WriteOperations GetEnumerator() => this;

    /// <exception cref="WireException">The bytes end within an operation.</exception>
    public bool MoveNext()
    {
        if (_left == 0) return false;
        if (!WriteOperationView.TryTake(ref _rest, out _current)) throw new WireException(WireError.Truncated, "a list of operations ends within one");
        _left--;
        return true;
    }
}
