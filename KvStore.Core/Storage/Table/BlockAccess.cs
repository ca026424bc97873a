namespace KvStore.Core.Storage.Table;

/// <summary>How a cursor or a search reads the blocks of a table.</summary>
internal enum BlockAccess
{
    /// <summary>Through the cache. What a scan reads does not count as a hit, so it drives nothing out that gets need.</summary>
    Cached,

    /// <summary>From the disk. For compaction, export and verification, which read everything once.</summary>
    Direct,

    /// <summary>As <see cref="Direct"/>, but not from the memory of the operating system either. For the search for corruption.</summary>
    Disk,

    /// <summary>
    /// From kvd's cache or that of the operating system. If a block is in neither, a search ends as <see cref="Lookup.NeedsDisk"/>.
    /// </summary>
    InMemory,

    /// <summary>
    /// The first pass of a <see cref="ReadAhead"/>. A search asks for a block that is not in the cache, and ends as
    /// <see cref="Lookup.NeedsDisk"/>.
    /// </summary>
    IndexAhead,

    /// <summary>The second pass. It waits for index blocks.</summary>
    DataAhead,

    /// <summary>The third pass. It waits for all blocks but those of large values.</summary>
    ValueAhead,
}
