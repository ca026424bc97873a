using System.Net;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Config;

/// <summary>What `kvd check-config` prints: every key with its effective value and where that came from.</summary>
internal static class ConfigReport
{
    public static void Write(TextWriter output, KvdConfig config)
    {
        var rows = config.Values.Select(v => (v.Setting.Key, Text: SecretMask.Hide(Effective(config, v)), v.Origin))
            .ToList();
        var keyWidth = rows.Max(r => r.Key.Length);
        var textWidth = rows.Max(r => r.Text.Length);
        foreach (var (key, text, origin) in rows) output.WriteLine($"{key.PadRight(keyWidth)} = {text.PadRight(textWidth)}  {origin}");
    }

    /// <summary>The text as it was given, but for the keys whose value depends on others, on the working directory or on a resolver.</summary>
    private static string Effective(KvdConfig config, ConfigValue value)
    {
        if (value.Setting == Settings.Advertise) return config.Advertise?.ToString() ?? "(auto-detected: this host's outbound address)";
        if (value.Setting == Settings.Listen) return Resolved(value.Text, config.ListenOn);
        if (value.Setting == Settings.Http) return Resolved(value.Text, config.HttpOn);
        if (value.Setting == Settings.Api) return config.ApiOn is { } api ? Resolved(value.Text, api) : "(off)";
        if (value.Setting == Settings.Etcd) return config.EtcdOn is { } etcd ? Resolved(value.Text, etcd) : "(off)";
        if (value.Setting == Settings.TlsCertFile) return config.TlsCertFile ?? "";
        if (value.Setting == Settings.TlsKeyFile) return config.TlsKeyFile ?? "";
        if (value.Setting == Settings.TlsClientCaFile) return config.TlsClientCaFile ?? "";
        if (value.Setting == Settings.OtlpEndpoint) return config.OtlpEndpoint?.AbsoluteUri ?? "(off)";
        if (value.Setting == Settings.Members) return string.Join(", ", config.Cluster?.Members ?? []);
        if (value.Setting == Settings.Snapshots) return config.SnapshotDirectory ?? value.Text;
        return value.Setting == Settings.DataDirectory ? config.DataDirectory : value.Text;
    }

    private static string Resolved(string text, IPEndPoint address) => text == address.ToString() ? text : $"{text} ({address.Address})";
}
