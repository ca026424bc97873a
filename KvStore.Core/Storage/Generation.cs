namespace KvStore.Core.Storage;

/// <summary>
/// One version of a partition's data on this node. Every creation, drop, snapshot install and repair takes a new number, which this data directory has
/// never used before. Records of earlier generations are dead, wherever they are stored.
/// </summary>
internal readonly record struct Generation(uint Value) : IComparable<Generation>
{
    public Generation Next => new(Value + 1);

    public int CompareTo(Generation other) => Value.CompareTo(other.Value);

    public override string ToString() => $"g{Value}";
}
