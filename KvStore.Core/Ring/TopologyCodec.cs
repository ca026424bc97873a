using System.Buffers;
using System.Text;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Ring;

/// <summary>
/// Bytes of a topology, little-endian: "KVTP", fields of u8 tag, u32 length and content, u64 XXH3-64 of everything before.
/// <code>
/// 1 u128 cluster id      2 u64 version      3 u32 partition count
/// 4 members, each: u16 node id, u8 state, u8 weight, u64 incarnation, then name, address and zone, each u8 length and UTF-8
/// 5 wanted nodes: per partition three u16 node ids
/// 7 <see cref="FeatureLevel"/>; missing means level 1. It stands before all that it may bring
/// 8 u16 next node id
/// 9 u8 flags (1 paused), operations, each: u32 length, <see cref="ClusterOperation"/>; only if there is anything to say
/// 11 u8 1 = the older one is for clients, list of secrets, each: u32 length, u16 length and bytes; only if the cluster has changed its key
/// 12 tokens, each: u32 length, <see cref="AccessToken"/>, its read prefixes if any; only if the cluster is secured
/// 14 former members, each: u32 length, <see cref="FormerMember"/>; only if there are any
/// 15 <see cref="RestoreState"/>; only if there was a restore
/// 16 <see cref="HistoryPolicies"/>; only if there are any
/// 17 list of <see cref="ClockJump"/>; only if there are any
/// 18 list of strings: the preferred zones, bytes16 team of each partition; only if there are any
/// 19 list of members, each: u16 node id, u8 team, u8 1 = absent, u64 since ms, u8 flaps; only those that have a team, or were ever absent
/// 20 list of cancelled joins, each: u64 incarnation; only if there are any
/// 21 <see cref="SpentCredentials"/>, each: u64 fingerprint; only if there are any
/// 128 empty; only if this version was made below the floor (<see cref="Topology.IsRaised"/>)
/// </code>
/// Tags rise. A reader refuses unknown ones below 128, and writes back the others.
/// </summary>
internal static class TopologyCodec
{
    private const byte ClusterIdTag = 1;
    private const byte VersionTag = 2;
    private const byte PartitionsTag = 3;
    private const byte MembersTag = 4;
    private const byte WantedTag = 5;
    private const byte LevelTag = 7;
    private const byte NextNodeIdTag = 8;
    private const byte OperationsTag = 9;
    private const byte SecretsTag = 11;
    private const byte TokensTag = 12;
    private const byte FormerTag = 14;
    private const byte RestoreTag = 15;
    private const byte HistoriesTag = 16;
    private const byte JumpsTag = 17;
    private const byte LayoutTag = 18;
    private const byte RolesTag = 19;
    private const byte CancelledJoinsTag = 20;
    private const byte SpentTag = 21;
    private const byte FirstOptionalTag = 128;
    private const byte RaisedTag = 128;
    private const int ChecksumBytes = 8;

    private static ReadOnlySpan<byte> Magic => "KVTP"u8;

    public static byte[] Encode(Topology topology)
    {
        var document = new ArrayBufferWriter<byte>();
        document.Write(Magic);
        AddField(document, ClusterIdTag, (ref WireWriter field) => field.UInt128(topology.ClusterId));
        AddField(document, VersionTag, (ref WireWriter field) => field.UInt64(topology.Version));
        AddField(document, PartitionsTag, (ref WireWriter field) => field.UInt32((uint)topology.PartitionCount));
        AddField(document, MembersTag, (ref WireWriter field) =>
        {
            foreach (var member in topology.Members) AddMember(ref field, member);
        });
        AddField(document, WantedTag, (ref WireWriter field) =>
        {
            foreach (var node in topology.Wanted.Nodes) field.UInt16(node.Value);
        });
        AddField(document, LevelTag, (ref WireWriter field) => topology.Level.Encode(ref field));
        AddField(document, NextNodeIdTag, (ref WireWriter field) => field.UInt16(topology.NextNodeId.Value));
        if (topology.IsPaused || !topology.Operations.IsEmpty)
        {
            AddField(document, OperationsTag, (ref WireWriter field) =>
            {
                field.Bool(topology.IsPaused);
                field.List(topology.Operations, static (ref WireWriter element, ClusterOperation operation) => operation.Encode(ref element));
            });
        }

        if (!topology.Secrets.IsEmpty)
        {
            AddField(document, SecretsTag, (ref WireWriter field) =>
            {
                field.Bool(topology.IsOldKeyForClients);
                field.List(topology.Secrets, static (ref WireWriter element, ReadOnlyMemory<byte> secret) => element.Bytes16(secret.Span));
            });
        }

        if (topology.Tokens is { } tokens)
            AddField(document, TokensTag, (ref WireWriter field) => field.List(tokens, AccessToken.EncodeWhole));
        if (!topology.Former.IsEmpty)
            AddField(document, FormerTag,
                (ref WireWriter field) => field.List(topology.Former, static (ref WireWriter element, FormerMember former) => former.Encode(ref element)));
        if (topology.Restore != default) AddField(document, RestoreTag, topology.Restore.Encode);
        if (!topology.Histories.IsEmpty) AddField(document, HistoriesTag, topology.Histories.Encode);
        if (!topology.Jumps.All.IsEmpty)
            AddField(document, JumpsTag, (ref WireWriter field) => field.List(topology.Jumps.All, ClockJump.Encode));
        if (topology.Layout != Layout.None) AddField(document, LayoutTag, (ref WireWriter field) => AddLayout(ref field, topology.Layout));
        if (topology.Members.Where(member => member.Team != 0 || member.Absence != default).ToList() is { Count: > 0 } roles)
            AddField(document, RolesTag, (ref WireWriter field) => field.List(roles, AddRole));
        if (!topology.CancelledJoins.IsEmpty)
        {
            AddField(document, CancelledJoinsTag, (ref WireWriter field) =>
                field.List(topology.CancelledJoins, static (ref element, incarnation) => element.UInt64(incarnation)));
        }

        if (!topology.Spent.All.IsEmpty)
        {
            AddField(document, SpentTag, (ref field) => Fingerprints.Write(ref field, topology.Spent.All));
        }

        if (topology.IsRaised) AddField(document, RaisedTag, static (ref _) => { });
        document.Write(topology.LaterFields.Span);
        var end = new WireWriter(document);
        end.UInt64(StableHash.Of(document.WrittenSpan));
        end.Complete();
        return document.WrittenSpan.ToArray();
    }

    public static Topology Decode(ReadOnlySpan<byte> document)
    {
        if (document.Length < Magic.Length + ChecksumBytes || !document.StartsWith(Magic)) throw Corrupt("it does not begin with KVTP");
        if (new WireReader(document[^ChecksumBytes..]).ReadUInt64() != StableHash.Of(document[..^ChecksumBytes])) throw Corrupt("its checksum does not match");
        try
        {
            return DecodeFields(document[Magic.Length..^ChecksumBytes]);
        }
        catch (WireException broken)
        {
            throw Corrupt(broken.Message);
        }
    }

    private static Topology DecodeFields(ReadOnlySpan<byte> document)
    {
        var fields = new FieldReader(document);
        var clusterId = fields.Read(ClusterIdTag, static (ref WireReader field) => field.ReadUInt128());
        var version = fields.Read(VersionTag, static (ref WireReader field) => field.ReadUInt64());
        var partitions = fields.Read(PartitionsTag, static (ref WireReader field) => field.ReadUInt32());
        var members = fields.Read(MembersTag, ReadMembers) ?? [];
        var wanted = fields.Read(WantedTag, ReadNodes) ?? [];
        var level = fields.Read(LevelTag, ReadLevel);
        var isBelowFloor = level is null || level.Number < FeatureLevel.Floor.Number;
        var next = fields.Read(NextNodeIdTag, static (ref WireReader field) => new NodeId(field.ReadUInt16()));
        var (isPaused, operations) = fields.Read(OperationsTag, static (ref WireReader field) =>
            (field.ReadBool(), field.ReadList(ClusterOperation.Decode, ushort.MaxValue)));
        var (isOldKeyForClients, secrets) = fields.Read(SecretsTag, static (ref WireReader field) =>
            (field.ReadBool(), field.ReadList(static (ref WireReader element) => (ReadOnlyMemory<byte>)element.ReadBytes16().ToArray(), Topology.MaxSecrets)));
        var tokens = fields.Read(TokensTag, static (ref WireReader field) => field.ReadList(AccessToken.DecodeWhole, AccessToken.Most));
        var former = fields.Read(FormerTag, static (ref WireReader field) => field.ReadList(FormerMember.Decode, ushort.MaxValue));
        var restore = fields.Read(RestoreTag, RestoreState.Decode);
        var histories = fields.Read(HistoriesTag, HistoryPolicies.Decode);
        var jumps = fields.Read(JumpsTag, static (ref WireReader field) => field.ReadList(ClockJump.Decode, ClockJumps.MaxCount));
        var layout = fields.Read(LayoutTag, ReadLayout);
        foreach (var (node, team, absence) in fields.Read(RolesTag, static (ref WireReader field) => field.ReadList(ReadRole, Topology.MaxMembers)) ?? [])
        {
            var at = Array.FindIndex(members, member => member.Id == node);
            if (at < 0) throw Corrupt($"it gives a team or an absence to {node}, which is not a member");
            members[at] = members[at] with { Team = team, Absence = absence };
        }

        var cancelledJoins = fields.Read(CancelledJoinsTag, static (ref WireReader field) =>
            field.ReadList(static (ref element) => element.ReadUInt64(), Topology.MaxEndedOperations));
        var spent = fields.Read(SpentTag, ReadSpent);
        var isMarkedRaised = fields.Read(RaisedTag, static (ref WireReader _) => true);
        var later = fields.ReadLater();
        if (partitions > Topology.MaxPartitions) throw Corrupt($"it has {partitions} partitions");
        return new Topology(clusterId, version, (int)partitions, next, members, new Placement(wanted))
        {
            Operations = [.. operations ?? []],
            IsPaused = isPaused,
            Former = [.. former ?? []],
            CancelledJoins = [.. cancelledJoins ?? []],
            Secrets = [.. secrets ?? []],
            IsOldKeyForClients = isOldKeyForClients,
            Tokens = tokens is null ? null : [.. tokens],
            Spent = spent ?? SpentCredentials.None,
            Level = isBelowFloor ? FeatureLevel.Floor : level!,
            IsRaised = isBelowFloor || isMarkedRaised,
            Restore = restore,
            Histories = histories ?? HistoryPolicies.None,
            Jumps = new ClockJumps([.. jumps ?? []]),
            Layout = layout ?? Layout.None,
            LaterFields = later.ToArray(),
        };
    }

    /// <summary>Reads the fields in the order of their tags.</summary>
    private ref struct FieldReader(ReadOnlySpan<byte> document)
    {
        private readonly ReadOnlySpan<byte> _document = document;
        private WireReader _reader = new(document);
        private int _last;

        /// <summary>The field with this tag. If it is missing, the default.</summary>
        public T? Read<T>(byte tag, ElementReader<T> read)
        {
            if (_reader.Remaining == 0 || _document[_reader.Position] != tag) return default;
            var field = Next();
            var content = read(ref field);
            return field.Remaining == 0 ? content : throw Corrupt($"field {tag} is too long");
        }

        /// <summary>All fields behind the known ones, as they are.</summary>
        public ReadOnlySpan<byte> ReadLater()
        {
            var later = _document[_reader.Position..];
            while (_reader.Remaining > 0)
            {
                Next();
                if (_last < FirstOptionalTag)
                    throw new TopologyException($"the topology has field {_last}, which this release does not know: install the newer release that wrote it",
                        isOfNewerRelease: true);
            }

            return later;
        }

        private WireReader Next()
        {
            var tag = _reader.ReadUInt8();
            var field = new WireReader(_reader.ReadBytes32());
            if (tag <= _last) throw Corrupt($"field {tag} comes after field {_last}");
            _last = tag;
            return field;
        }
    }

    /// <summary>What follows may be unknown to this release.</summary>
    private static FeatureLevel ReadLevel(ref WireReader field)
    {
        var level = FeatureLevel.Decode(ref field);
        return level.Number <= FeatureLevel.Newest.Number ? level
            : throw new TopologyException($"the cluster needs a newer release: install kvd {level.Release} or newer here", isOfNewerLevel: true);
    }

    private static void AddMember(ref WireWriter field, ClusterMember member)
    {
        field.UInt16(member.Id.Value);
        field.UInt8((byte)member.State);
        field.UInt8((byte)member.Weight);
        field.UInt64(member.Incarnation);
        foreach (var text in (string[])[member.Name, member.Address, member.Zone]) field.Bytes8(Encoding.UTF8.GetBytes(text));
    }

    private static ClusterMember[] ReadMembers(ref WireReader field)
    {
        var members = new List<ClusterMember>();
        while (field.Remaining > 0)
        {
            members.Add(new ClusterMember
            {
                Id = new NodeId(field.ReadUInt16()),
                State = (MemberState)field.ReadUInt8(),
                Weight = field.ReadUInt8(),
                Incarnation = field.ReadUInt64(),
                Name = Encoding.UTF8.GetString(field.ReadBytes8()),
                Address = Encoding.UTF8.GetString(field.ReadBytes8()),
                Zone = Encoding.UTF8.GetString(field.ReadBytes8()),
            });
        }

        return [.. members];
    }

    private static void AddLayout(ref WireWriter field, Layout layout)
    {
        field.List(layout.PreferredZones, static (ref element, zone) => element.String(zone));
        field.Bytes16(layout.PartitionTeams.AsSpan());
    }

    private static Layout ReadLayout(ref WireReader field) =>
        new([.. field.ReadList(static (ref element) => element.ReadString(), Topology.MaxMembers)], [.. field.ReadBytes16()]);

    private static void AddRole(ref WireWriter element, ClusterMember member)
    {
        element.UInt16(member.Id.Value);
        element.UInt8(member.Team);
        element.Bool(member.Absence.IsAbsent);
        element.UInt64(member.Absence.SinceMs);
        element.UInt8(member.Absence.Flaps);
    }

    private static (NodeId Node, byte Team, Absence Absence) ReadRole(ref WireReader element) =>
        (new NodeId(element.ReadUInt16()), element.ReadUInt8(), new Absence(element.ReadBool(), element.ReadUInt64(), element.ReadUInt8()));

    private static SpentCredentials ReadSpent(ref WireReader field) => new([.. Fingerprints.Read(ref field)]);

    private static NodeId[] ReadNodes(ref WireReader field)
    {
        var nodes = new NodeId[field.Remaining / sizeof(ushort)];
        for (var i = 0; i < nodes.Length; i++) nodes[i] = new NodeId(field.ReadUInt16());
        return nodes;
    }

    private delegate void WriteContent(ref WireWriter field);

    private static void AddField(ArrayBufferWriter<byte> document, byte tag, WriteContent write)
    {
        var content = new ArrayBufferWriter<byte>();
        var field = new WireWriter(content);
        write(ref field);
        field.Complete();
        var writer = new WireWriter(document);
        writer.UInt8(tag);
        writer.Bytes32(content.WrittenSpan);
        writer.Complete();
    }

    private static TopologyException Corrupt(string how) => new($"the topology is corrupt: {how}");
}
