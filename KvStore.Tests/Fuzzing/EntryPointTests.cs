using System.Buffers;
using System.Reflection;
using System.Text.RegularExpressions;
using KvStore.Core.Io;
using KvStore.Core.Storage.Wal;
using KvStore.Daemon.Config;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Fuzzing;

/// <summary>
/// No decoder is forgotten: whatever by its name and its parameters takes bytes, text or a file apart is named by a target, or here with the
/// reason why it needs none.
/// </summary>
internal sealed partial class EntryPointTests
{
    /// <summary>"Type.Method" or "Type" for all of a type.</summary>
    private static readonly Dictionary<string, string> NotFuzzed = new()
    {
        ["PeerProof.Matches"] = "compares two byte strings of any length and decodes nothing",
        ["CopyState.Read"] = "System.Text.Json decodes the file",
        ["Rclone.ReadHeadAsync"] = "fetches the head of a snapshot, whose decoder is a target",
        ["WalInspection.Replay"] = "reads as WalInspection.Inspect does, which is a target",
        ["WalInspection.Read"] = "reads a single record by EntryReader",
        ["OldWalWrites.Read"] = "reads a log by WalInspection.Replay",
        ["ForcedRecovery"] = "passes bodies on to ForcedRecoveryOrder, which is a target",
        ["MergeMessage"] = "cuts a message into entries, which are a target",
        ["MergeReceiver.Take"] = "gets what MergeMessage has cut",
        ["MergeAnswer"] = "two numbers, if the length is right",
        ["KvNode.Open"] = "opens store and log, each a target",
        ["NodeData.Open"] = "opens store and log, each a target",
        ["LogReplay.Replay"] = "gets batches whose checksum was verified; through the target wal",
        ["LogScan.Run"] = "through the targets wal and wal-inspection",
        ["PooledMemory.DecodePage"] = "passes a copy on to ScanReply.DecodeInPlace",
        ["Symbols.TryParseDuration"] = "passes a word on to DurationText, which is a target",
        ["RoundTrip"] = "passes bodies on to the decoders of messages",
        ["OsFileSystem.Open"] = "opens a path; the bytes are others' matter",
        ["OsFile.Read"] = "fills a buffer",
        ["Native.Open"] = "a system call",
        ["Libc.Open"] = "a system call",
        ["NodeAddress"] = "a HostPort, which is a target, or the path of a socket",
        ["NodeConnection.OpenAsync"] = "gets the same addresses",
        ["FeedTable.Open"] = "looks a key up, and decodes nothing",
        ["WatchCopy.TakeUpdate"] = "gets a message for people, and decodes nothing",
        ["ReturnedValues.Decode"] = "reads a record that the state machine has written, and whose checksum was verified, with a WireReader",
        ["NotifySocket.Open"] = "names a socket, and decodes nothing",
        ["EncryptedKey.CheckAsync"] = "passes a value to AgeFile and ForeignCiphertext",
        ["LaterBackup.Read"] = "splits a line in two, and gives the first word to long.TryParse",
        ["LockContention.TakeTurn"] = "compares two keys, and decodes nothing",
        ["EtcdHistory.ReadAtAsync"] = "passes a key on, and decodes nothing",
        ["PlannedEtcdHistory.Read"] = "looks a key up, and decodes nothing",
        ["PlannedKeyHistory"] = "looks keys up, and decodes nothing",
        ["FolderHint"] = "passes a key on, and decodes nothing",
        ["KeyPrefix"] = "compares single bytes, and decodes nothing",
        ["ImportSource.OpenAsync"] = "hands its input to SettingsFile or JsonRecordReader, each a target",
        ["TextFile.Decode"] = "the runtime decodes the text",
        ["GitIndex.ReadAsync"] = "splits the output of git at its NUL bytes",
        ["KeyHistoryReader"] = "passes a key on, and decodes nothing",
        ["PointArgument"] = "passes a key on; a time goes through RestoreTime.Parse",
        ["TraceContext.Parse"] = "passes a header on to .NET's ActivityContext.TryParse",
        ["RestoreTime.Read"] = "reads by RestoreTime.Parse",
        ["KeyHistoryHead.Decode"] = "reads a record that the state machine has written, and whose checksum was verified, with a WireReader",
        ["ReportExchange.Read"] = "passes a prefix on, and decodes nothing",
        ["ReportTable.Read"] = "compares prefixes, and decodes nothing",
        ["LeaseListing"] = "passes a prefix on, and decodes nothing",
        ["OverviewSource.Read"] = "gets a message for people, and decodes nothing",
        ["BackendRequest.TryRead"] = "copies an answer, and decodes nothing",
        ["Fingerprints.Read"] = "through the messages, the topology and the snapshot that end with it",
        ["WireReader"] = "through every message",
        ["SubmissionQueue.TryRead"] = "reads back what this process has encoded and holds in memory, by EntryReader.Copy",
        ["DataDirectoryInspection"] = "asks identity, cluster file, store and log, each a target",
        ["ReplicaState"] = "no bytes from outside",
        ["LinkStream.Read"] = "a stream that is only read asynchronously",
        ["DescriptorStream.Read"] = "a stream that is only written to",
        ["Invariant.Check"] = "checks a condition",
        ["ValueSource.ReadValueAsync"] = "reads a file to its end; what is in it goes through ValueSource.Text",
        ["ValueSource.OpenStream"] = "opens a file or standard input; what is in it goes through JsonRecordReader, or is a value",
        ["HostFacts.Read"] = "reads what the kernel writes; the configuration is a target",
        ["InputFile"] = "opens paths, and reads what the kernel writes",
        ["ConfigText"] = "through the targets config-file and config-environment",
        ["CertificateFiles.Read"] = "reads by ConfigText; the runtime decodes PEM and ASN.1",
        ["ConfigFile.Parse"] = "through the target config-file",
        ["SnapshotPath"] = "opens paths; what is in a file goes through SnapshotReader",
        ["SnapshotSource"] = "opens paths; what is in them goes through RestorePoint",
        ["ChainFile"] = "opens a path; what is in it goes through SnapshotReader",
        ["IncrementLock.TryTake"] = "locks a file, and decodes nothing",
        ["RewindablePipe.Read"] = "passes bytes on, and decodes nothing",
        ["OsPlatform.ReadSecret"] = "reads by SecretFile, which is a target",
        ["StorageKey"] = "gets keys whose length was checked: by ManifestState.Check and TableCursor",
        ["PartitionStore.OpenScan"] = "the spans are the bounds of a range",
        ["LocalReads.OpenScan"] = "the spans are the bounds of a range",
        ["ReadContext"] = "the spans are the bounds of a range",
        ["TableReader.ReadAhead"] = "the spans are the bounds of a range",
        ["LevelCursor.ReadAhead"] = "the spans are the bounds of a range",
        ["ReadView.Scan"] = "the spans are the bounds of a range",
    };

    private static readonly HashSet<Type> Sources =
    [
        typeof(ReadOnlySpan<byte>), typeof(ReadOnlySpan<char>), typeof(ReadOnlyMemory<byte>), typeof(ReadOnlySequence<byte>), typeof(byte[]), typeof(string),
        typeof(string[]),
        typeof(WireReader), typeof(Frame), typeof(IFile), typeof(IFileSystem), typeof(ConfigSources),
    ];

    [Test]
    public void Every_decoder_is_fuzzed()
    {
        var covered = DecoderTargets.All.SelectMany(target => target.Covers).ToHashSet();
        var forgotten = Decoders().Where(method => !NamesOf(method).Any(name => covered.Contains(name) || NotFuzzed.ContainsKey(name)));
        forgotten.Select(method => NamesOf(method)[0]).Distinct().Order(StringComparer.Ordinal).ShouldBeEmpty();
    }

    /// <summary>What a target claims to cover is there: else the claim outlives a renaming.</summary>
    [Test]
    public void Every_name_is_that_of_a_type_or_a_method()
    {
        var types = Types().ToLookup(type => type.Name);
        var names = DecoderTargets.All.SelectMany(target => target.Covers.Select(name => (target.Name, Covered: name)))
            .Concat(NotFuzzed.Keys.Select(name => (Name: "exception", Covered: name)));
        names.Where(n => !Exists(types, n.Covered)).ShouldBeEmpty();
    }

    [TestCase("Decode", true)]
    [TestCase("TryParseVersion", true)]
    [TestCase("ReadyFor", false)]
    [TestCase("Encode", false)]
    public void A_decoder_is_known_by_its_name(string name, bool isDecoder) => DecoderName().IsMatch(name).ShouldBe(isDecoder);

    private static IEnumerable<Type> Types() =>
        ((Type[])[typeof(Frame), typeof(WriteAheadLog), typeof(KvdConfig)]).SelectMany(type => type.Assembly.GetTypes())
            .Where(type => type.Namespace?.StartsWith("KvStore", StringComparison.Ordinal) == true);

    private static IEnumerable<MethodInfo> Decoders() =>
        from type in Types()
        from method in type.GetMethods(BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.Instance | BindingFlags.Static | BindingFlags.DeclaredOnly)
        where !method.IsPrivate && !method.IsAbstract && !type.IsInterface && !typeof(Delegate).IsAssignableFrom(type)
        where DecoderName().IsMatch(method.Name) && method.GetParameters().Any(parameter => Sources.Contains(Plain(parameter.ParameterType)))
        select method;

    /// <summary>"Type.Method", "Type".</summary>
    private static string[] NamesOf(MethodInfo method) =>
        [$"{method.DeclaringType!.Name}.{method.Name}", method.DeclaringType.Name];

    private static bool Exists(ILookup<string, Type> types, string name)
    {
        var parts = name.Split('.');
        if (parts.Length == 1) return types.Contains(name);
        return types[parts[^2]].Any(type => type.GetMember(parts[^1], (BindingFlags)(-1) & ~BindingFlags.IgnoreCase).Length > 0);
    }

    private static Type Plain(Type type) => type.IsByRef ? type.GetElementType()! : type;

    [GeneratedRegex(
        "^(Try)?(Decode|Decompress|Read|Parse|Open|Load|Take|Recover|Inspect|Verify|Peek|Check|Ingest|Restore|MayContain|AddressIn|EntryAt|Receive)(?![a-z])")]
    private static partial Regex DecoderName();
}
