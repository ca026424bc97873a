using System.Buffers.Binary;
using System.Collections.Immutable;
using System.Security.Cryptography;
using KvStore.Core.Io;
using KvStore.Core.Ring;
using KvStore.Core.Storage;
using KvStore.Protocol.Links;

namespace KvStore.Core.Node.DataDirectory;

/// <summary>What a node stores about its cluster: the topology, and the secret with which members authenticate each other.</summary>
/// <remarks>
/// File <c>cluster</c>, little-endian: 8 bytes "KVDCLSTR", u32 format 1, u32 n, 32 bytes secret, n bytes topology, u64 XXH3-64 of all before.
/// </remarks>
/// <param name="Topology">The newest topology that the node has seen.</param>
/// <param name="BootstrapSecret">The secret until the first key rotation. From then on, the topology has the secrets.</param>
internal sealed record ClusterFile(Topology Topology, ReadOnlyMemory<byte> BootstrapSecret)
{
    public const int SecretBytes = 32;

    private const string UsualName = "cluster";
    private const int HeadSize = 16;
    private KeyRing? _keys;

    /// <summary>The cluster's secrets. The last one is the newest. During a key rotation, the previous one is valid too.</summary>
    public ImmutableArray<ReadOnlyMemory<byte>> Secrets => Topology.Secrets.IsEmpty ? [BootstrapSecret] : Topology.Secrets;

    public ReadOnlyMemory<byte> Secret => Secrets[^1];

    /// <summary>The TLS keys by which clients and peers recognise a node of the cluster.</summary>
    public IReadOnlyList<TlsKey> Keys
    {
        get
        {
            if (Volatile.Read(ref _keys) is not { } known || known.Of != Topology.Secrets)
                Volatile.Write(ref _keys, known = new KeyRing(Topology.Secrets, [.. Secrets.Select(secret => TlsKey.Of(secret.Span))]));
            return known.Keys;
        }
    }

    /// <summary>The credentials with which members, and operators on their hosts, access all nodes. They are null for an open cluster.</summary>
    public Credentials? Credentials => Topology.IsSecured ? Pass : null;

    /// <summary>The same credentials, even for an open cluster, which may have been secured without this node's knowledge.</summary>
    public Credentials Pass => CredentialsWith(secret => HMACSHA256.HashData(secret.Span, "kvd members"u8))!;

    /// <summary>
    /// The credentials without a token, for a caller that only asks which node runs at an address. The key shows whether that node is a member.
    /// </summary>
    public Credentials? Handshake => Topology.IsSecured ? Introduction : null;

    /// <summary>The same credentials, even for an open cluster, which may have been secured without this node's knowledge.</summary>
    public Credentials Introduction => CredentialsWith(_ => default)!;

    /// <summary>The secrets that members accept from each other. Clients may still use an older key.</summary>
    public ImmutableArray<ReadOnlyMemory<byte>> MemberSecrets => Topology.IsOldKeyForClients ? [Secret] : Secrets;

    /// <summary>Whether members still accept connections with this key.</summary>
    public bool Takes(KeyPin key) => !Topology.IsSecured || Introduction.For(key) is not null;

    /// <summary>
    /// Returns the secret that two members prove to know on a connection with this key. The key is mixed in, so that a man in the middle cannot replay their
    /// proofs on other connections.
    /// </summary>
    public ReadOnlySpan<byte> ProofSecret(KeyPin key)
    {
        if (key == default) return Secrets[0].Span;
        var known = Keys.Count - 1;
        while (known > 0 && Keys[known].Pin != key) known--;
        return HMACSHA256.HashData(Secrets[known].Span, key.ToBytes());
    }

    /// <summary>Null when the file does not exist.</summary>
    /// <exception cref="CorruptionException">The file is corrupt.</exception>
    /// <exception cref="NewerReleaseException">A newer release wrote something that this one does not know.</exception>
    public static ClusterFile? Read(IFileSystem fileSystem, string directory, string name = UsualName)
    {
        var path = Path.Combine(directory, name);
        if (!fileSystem.FileExists(path)) return null;
        try
        {
            return Decode(SmallFile.Read(fileSystem, path));
        }
        catch (TopologyException e)
        {
            throw e.IsOfNewerRelease ? new NewerReleaseException($"{path}: {e.Message}") : new CorruptionException(path, 0, e.Message);
        }
    }

    /// <summary>Null when the bytes are not a cluster file that this release can read.</summary>
    public static ClusterFile? TryDecode(ReadOnlySpan<byte> bytes)
    {
        try
        {
            return Decode(bytes);
        }
        catch (TopologyException)
        {
            return null;
        }
    }

    private static ClusterFile Decode(ReadOnlySpan<byte> bytes)
    {
        if (bytes.Length < HeadSize + SecretBytes + 8 || !SmallFile.IsIntact(bytes, "KVDCLSTR"u8)
            || BinaryPrimitives.ReadUInt32LittleEndian(bytes[8..]) != 1
            || BinaryPrimitives.ReadUInt32LittleEndian(bytes[12..]) != (uint)(bytes.Length - HeadSize - SecretBytes - 8))
            throw new TopologyException("not a cluster file of format 1, or its checksum does not match");
        return new ClusterFile(Topology.Decode(bytes[(HeadSize + SecretBytes)..^8]), bytes.Slice(HeadSize, SecretBytes).ToArray());
    }

    public byte[] Encode()
    {
        var topology = Topology.Encode();
        var bytes = new byte[HeadSize + SecretBytes + topology.Length + 8];
        "KVDCLSTR"u8.CopyTo(bytes);
        BinaryPrimitives.WriteUInt32LittleEndian(bytes.AsSpan(8), 1);
        BinaryPrimitives.WriteUInt32LittleEndian(bytes.AsSpan(12), (uint)topology.Length);
        BootstrapSecret.Span.CopyTo(bytes.AsSpan(HeadSize));
        topology.CopyTo(bytes.AsSpan(HeadSize + SecretBytes));
        return SmallFile.Seal(bytes);
    }

    /// <summary>Writes the file durably. From then on, the node is a member of this cluster and of no other.</summary>
    public void Write(IFileSystem fileSystem, string directory, string name = UsualName) =>
        SmallFile.Replace(fileSystem, Path.Combine(directory, name), Encode());

    private Credentials? CredentialsWith(Func<ReadOnlyMemory<byte>, ReadOnlyMemory<byte>> show)
    {
        Credentials? all = null;
        foreach (var (key, secret) in Keys.Zip(Secrets).Skip(Topology.IsOldKeyForClients ? 1 : 0)) all = new Credentials(key.Pin, show(secret)) { Older = all };
        return all;
    }

    /// <param name="Of">The secrets from which the keys were derived.</param>
    private sealed record KeyRing(ImmutableArray<ReadOnlyMemory<byte>> Of, IReadOnlyList<TlsKey> Keys);
}
