using System.IO.Hashing;
using System.Text.Json;
using KvStore.Daemon.Ctl.Framework.Input;
using KvStore.Daemon.Input;
using KvStore.Daemon.Undo;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Data.Input;

/// <summary>What the input of an import has told so far about the etcd that it comes from.</summary>
internal sealed class EtcdExport
{
    private readonly HashSet<ulong> _keyHashes = [];
    private readonly List<ReadOnlyMemory<byte>> _oversized = [];

    /// <summary>Whether the input had a header or a record of etcd.</summary>
    public bool IsPresent { get; private set; }

    /// <summary>Only a header tells of deletions after the newest record.</summary>
    public bool HasHeaderRevision { get; private set; }

    public bool HasInvalidNumber { get; private set; }

    /// <summary>The highest valid revision of all headers and records, or 0.</summary>
    public long Revision { get; private set; }

    public long LeasedKeys { get; private set; }

    /// <summary>The stored keys whose records are too large for a put through the etcd listener.</summary>
    public IReadOnlyList<ReadOnlyMemory<byte>> Oversized => _oversized;

    /// <summary>What all stored keys without a lease begin with. Null if there are none.</summary>
    public ReadOnlyMemory<byte>? CommonPrefix { get; private set; }

    /// <summary>The origin of the last record.</summary>
    public EtcdOrigin LastOrigin { get; private set; }

    /// <summary>The doubt about the revisions of a whole input, or null.</summary>
    public Doubt? Doubt => !IsPresent || (HasHeaderRevision && !HasInvalidNumber) ? null : FallingRevisions(
        HasInvalidNumber
            ? "a revision or version is no whole number from 0 to 2^59"
            : "the input has no header with a revision",
        "Import the unchanged output of 'etcdctl get -w json'");

    public static Doubt FallingRevisions(string cause, string remedy) => new(
        $"revisions may go back, and the order of creation may be lost, because {cause}. "
        + "A resumed watch may then miss changes, and fencing numbers may fall",
        remedy, "import the keys all the same");

    /// <summary>Whether the input had a stored key, without a lease.</summary>
    public bool Has(ReadOnlySpan<byte> key) => _keyHashes.Contains(XxHash3.HashToUInt64(key));

    public void AddHeader(long revision)
    {
        HasHeaderRevision |= revision != 0;
        AddRevision(revision);
    }

    public void AddRecord(ReadOnlyMemory<byte> key, int valueBytes, JsonElement record, bool isLeased)
    {
        var created = Valid(EtcdNumber.Of(record, "create_revision"u8));
        LastOrigin = new EtcdOrigin(created, Valid(EtcdNumber.Of(record, "version"u8)));
        AddRevision(created);
        AddRevision(EtcdNumber.Of(record, "mod_revision"u8));
        if (isLeased)
        {
            LeasedKeys++;
            return;
        }

        if (PutBytes(key.Length - EtcdKeys.Prefix.Length, valueBytes) > Limits.EtcdRequestBytes) _oversized.Add(key);
        _keyHashes.Add(XxHash3.HashToUInt64(key.Span));
        CommonPrefix = RecordedCommand.CommonPrefix(CommonPrefix ?? key, key);
    }

    /// <summary>The size of a large put. It, its key and its value each have a tag and a length.</summary>
    private static int PutBytes(int keyBytes, int valueBytes) =>
        4 + (keyBytes < 128 ? 2 : 3) + keyBytes + 4 + valueBytes;

    private void AddRevision(long revision)
    {
        IsPresent = true;
        Revision = Math.Max(Revision, Valid(revision));
    }

    private long Valid(long number)
    {
        HasInvalidNumber |= number == EtcdNumber.Invalid;
        return Math.Max(0, number);
    }
}
