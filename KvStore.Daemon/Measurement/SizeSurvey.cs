using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Measurement;

/// <summary>
/// Sums the counts of all partitions under a prefix. It merges their folders in key order, so its memory does not depend on how many there are.
/// It asks for one part at a time, and so takes at most one thread of the cluster.
/// </summary>
internal sealed class SizeSurvey
{
    public const int DefaultFolders = 20;
    public const int MaxFolders = 1_000;

    private readonly Func<SizesRequest, Task<SizesReply>> _ask;
    private readonly LargestRows _folders;
    private readonly LargestRows _records = new(SizesReply.MaxLargest);

    /// <summary>The partitions that have another folder, by the name of that folder.</summary>
    private readonly PriorityQueue<Source, byte[]> _sources = new(Comparer<byte[]>.Create((a, b) => a.AsSpan().SequenceCompareTo(b)));

    private SizeSurvey(byte[] prefix, int limit, Func<SizesRequest, Task<SizesReply>> ask)
    {
        (_ask, _folders) = (ask, new LargestRows(limit));
        Total = Direct = new SizeRow(prefix, 0, 0, 0);
    }

    /// <summary>All keys with the prefix, which is its name.</summary>
    public SizeRow Total { get; private set; }

    /// <inheritdoc cref="SizesReply.Direct"/>
    public SizeRow Direct { get; private set; }

    public long FolderCount { get; private set; }

    /// <summary>The largest folders, the largest first.</summary>
    public SizeRow[] Folders => _folders.ToArray();

    public SizeRow[] LargestKeys => _records.ToArray();

    /// <param name="limit">How many folders it lists.</param>
    /// <param name="ask">Fetches one part.</param>
    /// <param name="separator">Ends the name of a folder. Null = a slash.</param>
    /// <exception cref="KvException">A request has failed.</exception>
    public static async Task<SizeSurvey> RunAsync(
        int partitions, byte[] prefix, int limit, Func<SizesRequest, Task<SizesReply>> ask,
        byte[]? separator = null)
    {
        if (prefix.Length > Limits.KeyBytes) throw new KvException(KvError.TooLarge, $"a prefix has at most {Limits.KeyBytes} bytes");
        if (separator is { Length: 0 or > SizesRequest.MaxSeparatorBytes })
        {
            throw new KvException(
                KvError.InvalidRequest, $"the delimiter must have 1 to {SizesRequest.MaxSeparatorBytes} bytes");
        }

        var first = separator is null ? new SizesRequest(0, prefix) : new(0, prefix) { Separator = separator };
        var survey = new SizeSurvey(prefix, limit, ask);
        foreach (var partition in KeyPartition.HasTag(prefix) ? [KeyPartition.Of(prefix, partitions)] : Enumerable.Range(0, partitions))
            await survey.EnqueueAsync(new Source { Next = first with { Partition = (ushort)partition } });
        while (survey._sources.Count > 0) await survey.SumFolderAsync();
        survey.Total = survey.Total.Plus(survey.Direct);
        return survey;
    }

    public static Task<SizeSurvey> RunAsync(
        KvClient client, byte[] prefix, int limit, byte[]? separator, CancellationToken cancellation) => RunAsync(
        client.KnownTopology!.PartitionCount, prefix, limit,
        request => client.AskAsync(
            new Target(request.Partition, ToPrimary: true), new OtherRequest(FrameType.Sizes, request.Encode, isRepeatable: true),
            SizesReply.Decode, default, cancellation).AsTask(),
        separator);

    private async ValueTask SumFolderAsync()
    {
        var sum = new SizeRow(_sources.Peek().Folders.Peek().Name, 0, 0, 0);
        while (_sources.TryPeek(out var source, out var name) && name.AsSpan().SequenceEqual(sum.Name))
        {
            sum = sum.Plus(source.Folders.Dequeue());
            await EnqueueAsync(_sources.Dequeue());
        }

        _folders.Add(sum);
        Total = Total.Plus(sum);
        FolderCount++;
    }

    private async ValueTask EnqueueAsync(Source source)
    {
        while (source.Folders.Count == 0 && source.Next is { } request)
        {
            var part = await _ask(request);
            source.Next = part.Next.IsEmpty ? null : request with { Cursor = part.Next };
            Direct = Direct.Plus(part.Direct);
            foreach (var folder in part.Folders) source.Folders.Enqueue(folder);
            foreach (var record in part.Largest) _records.Add(record);
        }

        if (source.Folders.TryPeek(out var first)) _sources.Enqueue(source, first.Name);
    }

    private sealed class Source
    {
        public Queue<SizeRow> Folders { get; } = new();

        /// <summary>Null after the last part.</summary>
        public SizesRequest? Next { get; set; }
    }
}
