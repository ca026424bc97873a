namespace KvStore.Core.Storage;

/// <summary>The result of a search for a key.</summary>
internal enum Lookup : byte
{
    Absent,
    Found,

    /// <summary>There is a record, but its value is larger than the caller permits. The value was not read, and is empty.</summary>
    ValueTooLarge,

    /// <summary>Only the disk knows, and the caller did not permit to read it.</summary>
    NeedsDisk,
}
