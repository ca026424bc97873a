using System.ComponentModel;

namespace KvStore.Protocol.Messages;

/// <summary>The values of <see cref="Hello.Lane"/>, which was an enumeration. This type converts to and from the number.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public readonly record struct ConnectionLane(byte Value)
{
    public const byte Client = 0;
    public const byte Control = 1;
    public const byte Log = 2;
    public const byte Bulk = 3;

    public static implicit operator ConnectionLane(byte lane) => new(lane);

    public static implicit operator byte(ConnectionLane lane) => lane.Value;
}
