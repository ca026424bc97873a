using System.Buffers;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>A request to change the topology. Members are identified by name.</summary>
/// <remarks>
/// <code>
/// u8 kind, u8 flags (1 plan), then
/// 1 join: node    2 leave: string name    3 replace: string name, node    4 rebalance: list of string name, u32 weight
/// 5 cancel: u64 operation    6 pause    7 resume    8 finish    9 retire: string name    10 relocate: string name, string address
/// 11 forget: u16 node    12 admit: token, bytes before    13 revoke: string token    14 change secrets: u8 1 = the older one is for clients, list of bytes16
/// 15 finalize upgrade    16 count trial    17 mark restore: u8 1 = it begins, 0 = it has ended
/// 18 enable history: bytes16 prefix, u16 keep, u64 for, and u8 1 if it is manual
/// 19 disable history: bytes16 prefix    20 report a <see cref="ClockJump"/>
/// 21 rebuild: list of string name    22 return: list of string name
/// 23 rearrange: list of string name, u32 weight; list of string name, string zone; u8 flags (1 regroup, 2 the preferred zones change), list of string zone
/// 24 update token: list of two tokens, as seen and as wanted. Each ends with its read prefixes, if any
/// 25 as 12, and then a list of read prefixes that is not empty
/// node: string name, string address, string zone, u32 weight, u64 incarnation, and u64 invitation unless it is 0
/// </code>
/// </remarks>
internal closed record ChangeRequest
{
    private const byte ChangeSecretsKind = 14;
    private const byte RegroupsFlag = 1;
    private const byte PrefersFlag = 2;

    private ChangeRequest()
    {
    }

    /// <summary>Whether this is a dry run. Nothing is changed, and the reply says what would be.</summary>
    public bool IsPlan { get; init; }

    /// <summary>An empty node becomes a member.</summary>
    public sealed record Join(NewMember Node) : ChangeRequest;

    /// <summary>A member's replicas move to the others, and then it is removed.</summary>
    public sealed record Leave(string Node) : ChangeRequest;

    /// <summary>An empty node takes over the replicas of a member, which is removed.</summary>
    public sealed record Replace(string Node, NewMember By) : ChangeRequest;

    /// <summary>The replicas are rebalanced, with new weights for some members.</summary>
    public sealed record Rebalance(IReadOnlyList<(string Node, uint Weight)> Weights) : ChangeRequest;

    /// <summary>An operation is cancelled, and what it has moved goes back where that is necessary.</summary>
    public sealed record Cancel(ulong Operation) : ChangeRequest;

    /// <summary>No replica move starts until an operator resumes.</summary>
    public sealed record Pause : ChangeRequest;

    public sealed record Resume : ChangeRequest;

    /// <summary>Operations whose moves are complete end. The cluster sends this itself.</summary>
    public sealed record Finish : ChangeRequest;

    /// <summary>The replicas of a dead member move to others, and it is removed unless it returns before. The cluster sends this itself.</summary>
    public sealed record Retire(string Node) : ChangeRequest;

    /// <summary>A member's address changes. Members send this when they have verified the new one.</summary>
    public sealed record Relocate(string Node, string Address) : ChangeRequest;

    /// <summary>The cluster stops waiting for the fast writes of a removed node, which has handed them over or never returns.</summary>
    public sealed record Forget(ushort Node) : ChangeRequest;

    /// <summary>A token is created, or replaces the one of the same name, whose rights stay.</summary>
    /// <param name="Before">The <see cref="AccessToken.Secrets"/> of the replaced token. Empty = there must be none.</param>
    public sealed record Admit(AccessToken Token, ReadOnlyMemory<byte> Before = default) : ChangeRequest;

    /// <summary>A token gets other rights. Its secrets and its expiry stay.</summary>
    /// <param name="Seen">The token with the rights that it must still have.</param>
    internal sealed record UpdateToken(AccessToken Seen, AccessToken Wanted) : ChangeRequest;

    /// <summary>A token is revoked.</summary>
    public sealed record Revoke(string Token) : ChangeRequest;

    /// <summary>Takes over the revocations of a snapshot's cluster.</summary>
    internal sealed record KeepSpent(IReadOnlyList<ulong> Spent) : ChangeRequest;

    /// <summary>The cluster's secrets from now on, the newest last. One of them must be a current one. A member sends this for an operator.</summary>
    public sealed record ChangeSecrets(IReadOnlyList<ReadOnlyMemory<byte>> Secrets, bool IsOldForClients) : ChangeRequest;

    /// <summary>The feature level rises, which rules out a downgrade. All members must run the newer release.</summary>
    public sealed record FinalizeUpgrade : ChangeRequest;

    /// <summary>All members have run a newer release for another hour, or have just changed theirs. The cluster sends this itself.</summary>
    public sealed record CountTrial : ChangeRequest;

    /// <summary>A restore into the empty cluster begins or ends (<see cref="RestoreState"/>).</summary>
    internal sealed record MarkRestore(bool IsRunning) : ChangeRequest;

    /// <summary>A <see cref="HistoryPolicy"/> is added or changed. A limit of 0 stays as it is, or gets its default.</summary>
    internal sealed record EnableHistory(ReadOnlyMemory<byte> Prefix, ushort Keep = 0, ulong ForMs = 0, bool IsManual = false)
        : ChangeRequest
    {
        /// <param name="old">The policy that the prefix has, or null.</param>
        public HistoryPolicy ResultAfter(HistoryPolicy? old)
        {
            var usual = IsManual ? HistoryPolicy.Manual : new(Prefix, HistoryPolicy.DefaultKeep, HistoryPolicy.DefaultForMs);
            if (old?.IsManual == IsManual) usual = old;
            return new(Prefix, Keep != 0 ? Keep : usual.Keep, ForMs != 0 ? ForMs : usual.ForMs) { IsManual = IsManual };
        }
    }

    /// <summary>A <see cref="HistoryPolicy"/> is removed, if there is one.</summary>
    internal sealed record DisableHistory(ReadOnlyMemory<byte> Prefix) : ChangeRequest;

    /// <summary>A node has seen the cluster time jump. The cluster sends this itself.</summary>
    internal sealed record ReportJump(ClockJump Jump) : ChangeRequest;

    /// <summary>The replicas of dead members move to others. They stay members, and are absent.</summary>
    /// <param name="Nodes">Empty = all that are down.</param>
    internal sealed record Rebuild(IReadOnlyList<string> Nodes) : ChangeRequest;

    /// <summary>Absent members take their shares back. The cluster sends this itself.</summary>
    internal sealed record Return(IReadOnlyList<string> Nodes) : ChangeRequest;

    /// <summary>A <see cref="Rebalance"/> that also changes zones or teams. A node that does not know them refuses it whole.</summary>
    internal sealed record Rearrange : ChangeRequest
    {
        public IReadOnlyList<(string Node, uint Weight)> Weights { get; init; } = [];

        public IReadOnlyList<(string Node, string Zone)> Zones { get; init; } = [];

        /// <summary>Null = as they are.</summary>
        public IReadOnlyList<string>? PreferredZones { get; init; }

        public bool Regroups { get; init; }
    }

    internal void Encode(IBufferWriter<byte> output)
    {
        var writer = new WireWriter(output);
        writer.UInt8(this switch
        {
            Join => 1,
            Leave => 2,
            Replace => 3,
            Rebalance => 4,
            Cancel => 5,
            Pause => 6,
            Resume => 7,
            Finish => 8,
            Retire => 9,
            Relocate => 10,
            Forget => 11,
            Admit { Token.ReadPrefixes.Count: > 0 } => 25,
            Admit => 12,
            Revoke => 13,
            ChangeSecrets => ChangeSecretsKind,
            FinalizeUpgrade => 15,
            CountTrial => 16,
            MarkRestore => 17,
            EnableHistory => 18,
            DisableHistory => 19,
            ReportJump => 20,
            Rebuild => 21,
            Return => 22,
            Rearrange => 23,
            UpdateToken => 24,
            KeepSpent => 26,
        });
        writer.Bool(IsPlan);
        switch (this)
        {
            case Join join:
                join.Node.Encode(ref writer);
                break;
            case Leave leave:
                writer.String(leave.Node);
                break;
            case Retire retire:
                writer.String(retire.Node);
                break;
            case Relocate relocate:
                writer.String(relocate.Node);
                writer.String(relocate.Address);
                break;
            case Replace replace:
                writer.String(replace.Node);
                replace.By.Encode(ref writer);
                break;
            case Rebalance rebalance:
                writer.List(rebalance.Weights, WriteWeight);
                break;
            case Rebuild rebuild:
                writer.List(rebuild.Nodes, WriteName);
                break;
            case Return back:
                writer.List(back.Nodes, WriteName);
                break;
            case Rearrange rearrange:
                WriteRearrange(ref writer, rearrange);
                break;
            case Forget forget:
                writer.UInt16(forget.Node);
                break;
            case Admit admit:
                admit.Token.Encode(ref writer);
                writer.Bytes16(admit.Before.Span);
                admit.Token.EncodeReadPrefixes(ref writer);
                break;
            case UpdateToken update:
                writer.List<AccessToken>([update.Seen, update.Wanted], AccessToken.EncodeWhole);
                break;
            case KeepSpent keep:
                Fingerprints.Write(ref writer, keep.Spent);
                break;
            case Revoke revoke:
                writer.String(revoke.Token);
                break;
            case ChangeSecrets change:
                writer.Bool(change.IsOldForClients);
                writer.List(change.Secrets, static (ref WireWriter element, ReadOnlyMemory<byte> secret) => element.Bytes16(secret.Span));
                break;
            case MarkRestore mark:
                writer.Bool(mark.IsRunning);
                break;
            case EnableHistory enable:
                writer.Bytes16(enable.Prefix.Span);
                writer.UInt16(enable.Keep);
                writer.UInt64(enable.ForMs);
                if (enable.IsManual) writer.Bool(true);
                break;
            case DisableHistory disable:
                writer.Bytes16(disable.Prefix.Span);
                break;
            case ReportJump report:
                ClockJump.Encode(ref writer, report.Jump);
                break;
            case Cancel cancel:
                writer.UInt64(cancel.Operation);
                break;
        }

        writer.Complete();
    }

    /// <summary>Whether the request changes the secrets. A node makes that request itself, and accepts it from no client.</summary>
    /// <param name="body">The encoded request.</param>
    internal static bool IsForMembers(ReadOnlySpan<byte> body) => body is [ChangeSecretsKind, ..];

    /// <exception cref="WireException">Truncated or malformed, or a change that this release does not know.</exception>
    internal static ChangeRequest Decode(ReadOnlySpan<byte> body)
    {
        var reader = new WireReader(body);
        var kind = reader.ReadUInt8();
        var isPlan = reader.ReadBool();
        ChangeRequest request = kind switch
        {
            1 => new Join(NewMember.Decode(ref reader)),
            2 => new Leave(reader.ReadString()),
            3 => new Replace(reader.ReadString(), NewMember.Decode(ref reader)),
            4 => new Rebalance(ReadWeights(ref reader)),
            5 => new Cancel(reader.ReadUInt64()),
            6 => new Pause(),
            7 => new Resume(),
            8 => new Finish(),
            9 => new Retire(reader.ReadString()),
            10 => new Relocate(reader.ReadString(), reader.ReadString()),
            11 => new Forget(reader.ReadUInt16()),
            12 => ReadAdmit(ref reader),
            25 => WithReadPrefixes(ReadAdmit(ref reader), ref reader),
            26 => new KeepSpent(Fingerprints.Read(ref reader)),
            13 => new Revoke(reader.ReadString()),
            ChangeSecretsKind when reader.ReadBool() is var isOld =>
                new ChangeSecrets(reader.ReadList(static (ref WireReader element) => (ReadOnlyMemory<byte>)element.ReadBytes16().ToArray(), 2), isOld),
            15 => new FinalizeUpgrade(),
            16 => new CountTrial(),
            17 => new MarkRestore(reader.ReadBool()),
            18 => new EnableHistory(
                reader.ReadBytes16().ToArray(), reader.ReadUInt16(), reader.ReadUInt64(), reader.Remaining > 0 && reader.ReadBool()),
            19 => new DisableHistory(reader.ReadBytes16().ToArray()),
            20 => new ReportJump(ClockJump.Decode(ref reader)),
            21 => new Rebuild(ReadNames(ref reader)),
            22 => new Return(ReadNames(ref reader)),
            23 => ReadRearrange(ref reader),
            24 => reader.ReadList(AccessToken.DecodeWhole, 2) is [var seen, var wanted]
                ? new UpdateToken(seen, wanted)
                : throw new WireException(WireError.Malformed, "an update has two tokens"),
            _ => throw new WireException(WireError.Malformed, $"this release does not know change {kind} of a cluster"),
        };
        reader.End();
        return request with { IsPlan = isPlan };
    }

    private static Admit ReadAdmit(ref WireReader reader) => new(AccessToken.Decode(ref reader), reader.ReadBytes16().ToArray());

    private static Admit WithReadPrefixes(Admit admit, ref WireReader reader) =>
        admit.Token.WithReadPrefixesFrom(ref reader) is { ReadPrefixes.Count: > 0 } token
            ? admit with { Token = token }
            : throw new WireException(WireError.Malformed, "the read prefixes of the token are missing");

    private static void WriteName(ref WireWriter writer, string name) => writer.String(name);

    private static string[] ReadNames(ref WireReader reader) =>
        reader.ReadList(static (ref element) => element.ReadString(), Limits.MaxNodes);

    private static void WriteWeight(ref WireWriter writer, (string Node, uint Weight) weight)
    {
        writer.String(weight.Node);
        writer.UInt32(weight.Weight);
    }

    private static (string, uint)[] ReadWeights(ref WireReader reader) =>
        reader.ReadList(static (ref element) => (element.ReadString(), element.ReadUInt32()), Limits.MaxNodes);

    private static void WriteRearrange(ref WireWriter writer, Rearrange request)
    {
        writer.List(request.Weights, WriteWeight);
        writer.List(request.Zones, static (ref element, label) =>
        {
            element.String(label.Node);
            element.String(label.Zone);
        });
        writer.UInt8((byte)((request.Regroups ? RegroupsFlag : 0) | (request.PreferredZones is null ? 0 : PrefersFlag)));
        writer.List(request.PreferredZones ?? [], WriteName);
    }

    private static Rearrange ReadRearrange(ref WireReader reader)
    {
        var weights = ReadWeights(ref reader);
        var zones = reader.ReadList(static (ref element) => (element.ReadString(), element.ReadString()), Limits.MaxNodes);
        var flags = reader.ReadFlags(RegroupsFlag | PrefersFlag);
        var preferred = ReadNames(ref reader);
        return new Rearrange
        {
            Weights = weights,
            Zones = zones,
            Regroups = (flags & RegroupsFlag) != 0,
            PreferredZones = (flags & PrefersFlag) != 0 ? preferred : null,
        };
    }
}

/// <summary>A node that wants to become a member.</summary>
/// <param name="Name">Unique in the cluster.</param>
/// <param name="Address">"host:port", at which members and clients reach it.</param>
/// <param name="Incarnation">A random number, drawn with its data directory.</param>
internal sealed record NewMember(string Name, string Address, ulong Incarnation)
{
    public string Zone { get; init; } = "";

    public uint Weight { get; init; } = 1;

    /// <summary>The fingerprint of its invitation, or 0. See <see cref="FeatureLevel.SpentCredentials"/>.</summary>
    internal ulong Invitation { get; init; }

    internal void Encode(ref WireWriter writer)
    {
        writer.String(Name);
        writer.String(Address);
        writer.String(Zone);
        writer.UInt32(Weight);
        writer.UInt64(Incarnation);
        if (Invitation != 0) writer.UInt64(Invitation);
    }

    internal static NewMember Decode(ref WireReader reader)
    {
        var (name, address, zone, weight) = (reader.ReadString(), reader.ReadString(), reader.ReadString(), reader.ReadUInt32());
        return new NewMember(name, address, reader.ReadUInt64())
        {
            Zone = zone,
            Weight = weight,
            Invitation = reader.Remaining < sizeof(ulong) ? 0 : reader.ReadUInt64(),
        };
    }
}
