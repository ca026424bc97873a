using System.Security.Cryptography.X509Certificates;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Reporting;

/// <summary>The validity of a token or a certificate, in ms since the Unix epoch.</summary>
/// <param name="Name">The name of the token, or the setting that names the certificate's file.</param>
/// <param name="BeginsMs">0 if it is unknown.</param>
internal sealed record Expiry(bool IsToken, string Name, long BeginsMs, long EndsMs)
{
    private const long MaxNoticeMs = 14 * TimeSpan.MillisecondsPerDay;

    /// <summary>How long before the end the warning begins. Tools renew a short-lived certificate when a third is left.</summary>
    public long NoticeMs => BeginsMs < EndsMs ? Math.Min(MaxNoticeMs, (EndsMs - BeginsMs) / 4) : MaxNoticeMs;

    /// <summary>Whether the node warns of it now.</summary>
    public bool Warns { get; init; }

    public static Expiry Of(AccessToken token) => new(IsToken: true, token.Name, (long)token.IssuedMs, (long)Math.Min(token.EndsMs, long.MaxValue));

    /// <summary>Returns the validity of the certificate whose warning begins first.</summary>
    public static Expiry Of(string setting, IEnumerable<X509Certificate2> certificates) => certificates
        .Select(certificate => new Expiry(IsToken: false, setting, MsOf(certificate.NotBefore), MsOf(certificate.NotAfter)))
        .MinBy(expiry => expiry.EndsMs - expiry.NoticeMs)!;

    public bool IsNear(long nowMs) => nowMs >= EndsMs - NoticeMs;

    public ExpiryWarning WarningOn(string node, long nowMs)
    {
        var when = $"{(nowMs < EndsMs ? "expires" : "expired")} at {DocumentWriter.MomentText(EndsMs)}";
        if (!IsToken) return new($"A certificate in {Name} of {node} {when}", "Renew or remove it. The node reloads the file within seconds.");
        var remedy = Name == AccessToken.Anybody
            ? "Give its clients their own tokens, with 'sudo kvctl token create'."
            : $"Run 'sudo kvctl token rotate {Name} --expires 90d', and give its clients the new connection string.";
        return new($"The token {Name} {when}", $"{remedy} If no client needs it any more, run 'sudo kvctl token revoke {Name}'.");
    }

    private static long MsOf(DateTime time) => (long)(time.ToUniversalTime() - DateTime.UnixEpoch).TotalMilliseconds;
}
