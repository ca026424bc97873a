using System.Buffers.Binary;
using System.Security.Cryptography;
using System.Text;

namespace KvStore.Daemon.Config;

/// <summary>The value of audit.prefixes.</summary>
/// <param name="Prefixes">In order, and none begins with another. An empty one stands for all keys.</param>
internal sealed record AuditSetting(IReadOnlyList<byte[]> Prefixes)
{
    /// <summary>Each request is compared with all of them.</summary>
    private const int MaxPrefixes = 64;

    private const string AllKeys = "*";

    public static AuditSetting Off { get; } = new([]);

    /// <summary>It is equal on nodes that audit the same keys, and 0 if a node audits none.</summary>
    public uint Digest => Prefixes.Count == 0 ? 0 : 1 | BinaryPrimitives.ReadUInt32LittleEndian(
        SHA256.HashData([.. Prefixes.SelectMany(prefix => prefix.Append((byte)','))]));

    /// <summary>It refuses patterns, quotes and Latin-1, because such a prefix would silently match no key.</summary>
    /// <exception cref="ConfigException">The value is invalid.</exception>
    public static AuditSetting Of(ConfigValue value)
    {
        if (value.Text.Contains('\uFFFD')) throw ConfigValues.Refuse(value, "UTF-8 text");
        var words = ConfigValues.ListOf(value);
        if (words.Length > MaxPrefixes || words.Any(word => word != AllKeys && word.AsSpan().ContainsAny("*'\"")))
        {
            throw ConfigValues.Refuse(
                value, $"up to {MaxPrefixes} prefixes without * or quotes, separated by commas, or * for all keys");
        }

        var all = words.Select(word => word == AllKeys ? "" : word).Distinct().Order(StringComparer.Ordinal).ToList();
        var widest = all.Where(one =>
            !all.Exists(other => other != one && one.StartsWith(other, StringComparison.Ordinal)));
        return new AuditSetting([.. widest.Select(Encoding.UTF8.GetBytes)]);
    }
}
