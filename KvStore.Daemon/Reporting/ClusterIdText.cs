using System.Globalization;

namespace KvStore.Daemon.Reporting;

/// <summary>Cluster ids as text: 32 hexadecimal digits.</summary>
internal static class ClusterIdText
{
    public const string Pattern = "^[0-9a-f]{32}$";

    public static string Write(UInt128 id) => id.ToString("x32", CultureInfo.InvariantCulture);
}
