using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace KvStore.Protocol.Links;

/// <summary>
/// For each TLS handshake, .NET looks into the certificate stores in the user's home directory, and fails if the user has none: no HOME and no passwd entry,
/// as in many containers. Keys are pinned, so no store is needed.
/// </summary>
internal static class UserCertificateStore
{
    private const string Home = "HOME";

    private static readonly Lazy<bool> s_isLocated = new(Locate);

    /// <summary>Makes .NET determine the path of the stores, which it then keeps.</summary>
    public static void EnsureLocated() => _ = s_isLocated.Value;

    private static bool Locate()
    {
        var home = Environment.GetEnvironmentVariable(Home);
        if (!string.IsNullOrEmpty(home) || TryOpen()) return true;
        Environment.SetEnvironmentVariable(Home, "/nonexistent");
        try
        {
            return TryOpen();
        }
        finally
        {
            Environment.SetEnvironmentVariable(Home, home);
        }
    }

    private static bool TryOpen()
    {
        try
        {
            using var store = new X509Store(StoreName.My, StoreLocation.CurrentUser, OpenFlags.ReadOnly);
            return true;
        }
        catch (Exception failure) when (failure is InvalidOperationException or CryptographicException)
        {
            return false;
        }
    }
}
