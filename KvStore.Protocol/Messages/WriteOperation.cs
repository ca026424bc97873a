using System.Buffers.Binary;
using KvStore.Protocol.Client;

namespace KvStore.Protocol.Messages;

/// <summary>What an operation does to its key.</summary>
public enum WriteKind : byte
{
    Put = 1,
    Delete = 2,

    /// <summary>
    /// Changes nothing. Its condition guards the other operations of its batch. Alone and with an idempotency id, it looks up the outcome of the write with
    /// this id.
    /// </summary>
    Check = 3,

    /// <summary>See <see cref="WriteOperation.Expire"/> and <see cref="WriteOperation.Persist"/>.</summary>
    Expire = 4,

    /// <summary>See <see cref="WriteOperation.Add(ReadOnlyMemory{byte}, long)"/>.</summary>
    Add = 5,

    /// <summary>See <see cref="WriteOperation.Grant"/>.</summary>
    Grant = 6,

    /// <summary>See <see cref="WriteOperation.Revoke"/>.</summary>
    Revoke = 7,

    /// <summary>See <see cref="WriteOperation.Renew"/>.</summary>
    Renew = 8,
}

/// <summary>One operation of a batch, on the client's side.</summary>
/// <param name="TtlMs">The time to live of a put, in milliseconds. 0 = it never expires.</param>
public readonly record struct WriteOperation(
    WriteKind Kind, ReadOnlyMemory<byte> Key, ReadOnlyMemory<byte> Value = default, ulong TtlMs = 0, WriteCondition Condition = default)
{
    /// <summary>The expiry in milliseconds since the Unix epoch, instead of a time to live. 0 = none.</summary>
    public ulong ExpiresAtMs { get; init; }

    /// <summary>
    /// The id of the lease to which a put attaches its key, instead of an expiry. 0 = none. The key must lie in the partition of the lease's name. All
    /// operations of a batch that name a lease must name the same one.
    /// </summary>
    public ulong Lease { get; init; }

    /// <summary>Whether the result has <see cref="WriteResult.Previous"/>.</summary>
    public bool ReturnsPrevious { get; init; }

    /// <summary>
    /// Whether a put keeps the record's expiry and lease, instead of having its own. A new record has neither. Strong
    /// writes only.
    /// </summary>
    public bool KeepsTtl { get; init; }

    /// <summary>Whether it may store or delete the record of its key.</summary>
    internal bool ChangesRecord => Kind is WriteKind.Put or WriteKind.Delete or WriteKind.Add or WriteKind.Expire;

    /// <summary>Stores a value.</summary>
    /// <param name="ttl">Null = it never expires.</param>
    public static WriteOperation Put(KvBytes key, KvBytes value, WriteCondition condition = default, TimeSpan? ttl = null) =>
        new(WriteKind.Put, key.Encode(nameof(key)), value.Encode(nameof(value)), TtlMsOf(ttl), condition);

    /// <summary>Deletes a key.</summary>
    public static WriteOperation Delete(KvBytes key, WriteCondition condition = default) =>
        new(WriteKind.Delete, key.Encode(nameof(key)), Condition: condition);

    /// <summary>
    /// Gives a record a new time to live and a new revision, and keeps its value. It fails with
    /// <see cref="KvError.NotFound"/> if there is no record, and with <see cref="KvError.ConditionFailed"/> if the
    /// record has a lease. Strong writes only.
    /// </summary>
    public static WriteOperation Expire(KvBytes key, TimeSpan ttl, WriteCondition condition = default) =>
        new(WriteKind.Expire, key.Encode(nameof(key)), TtlMs: TtlMsOf(ttl), Condition: condition);

    /// <summary>As <see cref="Expire"/>, but the record never expires.</summary>
    public static WriteOperation Persist(KvBytes key, WriteCondition condition = default) =>
        new(WriteKind.Expire, key.Encode(nameof(key)), Condition: condition);

    /// <summary>Changes nothing, but fails its batch unless the condition holds.</summary>
    public static WriteOperation Check(KvBytes key, WriteCondition condition) => new(WriteKind.Check, key.Encode(nameof(key)), Condition: condition);

    /// <inheritdoc cref="Add(ReadOnlyMemory{byte}, long)"/>
    public static WriteOperation Add(KvBytes key, long amount) => Add(key.Encode(nameof(key)), amount);

    /// <summary>
    /// Adds to a value that is a decimal 64-bit integer. An absent key counts as 0. A record keeps its expiry and its lease, so a time to live applies only to
    /// a new one.
    /// </summary>
    public static WriteOperation Add(ReadOnlyMemory<byte> key, long amount) => new(WriteKind.Add, key, BytesOf(amount));

    /// <summary>An add that fails with <see cref="KvError.ConditionFailed"/> if the sum would be below the min or above the max. Null is no bound.</summary>
    public static WriteOperation AddWithin(KvBytes key, long amount, long? min = null, long? max = null) => new(
        WriteKind.Add, key.Encode(nameof(key)),
        (min, max) is (null, null) ? BytesOf(amount) : (byte[])[.. BytesOf(amount), .. BytesOf(min ?? long.MinValue), .. BytesOf(max ?? long.MaxValue)]);

    /// <summary>Creates a lease. It fails if the id is in use.</summary>
    /// <param name="name">A key. It selects the partition of the lease, and the token must allow it. It needs no record.</param>
    /// <param name="id">A random number other than 0, which is used only once.</param>
    /// <param name="ttl">2 seconds to 30 days.</param>
    public static WriteOperation Grant(ReadOnlyMemory<byte> name, ulong id, TimeSpan ttl) =>
        new(WriteKind.Grant, name, BytesOf((long)ttl.TotalMilliseconds)) { Lease = id };

    /// <summary>Starts the time to live of a lease again.</summary>
    public static WriteOperation Renew(ReadOnlyMemory<byte> name, ulong id) => new(WriteKind.Renew, name) { Lease = id };

    /// <summary>Ends a lease, and deletes its records. A condition refers to the lease, whose version changes when it is renewed.</summary>
    public static WriteOperation Revoke(ReadOnlyMemory<byte> name, ulong id) => new(WriteKind.Revoke, name) { Lease = id };

    private static byte[] BytesOf(long number)
    {
        var bytes = new byte[sizeof(long)];
        BinaryPrimitives.WriteInt64LittleEndian(bytes, number);
        return bytes;
    }

    /// <summary>Returns a time to live in milliseconds, rounded up, because 0 means that it never ends.</summary>
    internal static ulong TtlMsOf(TimeSpan? ttl) => ttl is not { } time ? 0
        : time > TimeSpan.Zero ? (ulong)Math.Ceiling(time.TotalMilliseconds)
        : throw new ArgumentOutOfRangeException(
            nameof(ttl), time, "a time to live must be positive. For a record that never expires, leave it out");
}
