using System.Buffers.Text;
using System.Text;
using KvStore.Core.Node.Requests;
using KvStore.Daemon.Listeners;
using KvStore.Daemon.Listeners.Http;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using Microsoft.Extensions.Logging;

namespace KvStore.Daemon.Api;

/// <summary>Decides who has sent a request. What that caller may do is the matter of <see cref="Listeners.Authorization"/>.</summary>
internal sealed class ApiAccess(IListenerHost host, ILogger log)
{
    private const string SendToken = "send 'Authorization: Bearer SECRET', with the SECRET of a kvd://NAME:SECRET@... string from 'sudo kvctl token create'";

    /// <summary>Returns the secret of an Authorization field. A malformed field counts as a wrong secret, which an open cluster ignores.</summary>
    public static byte[] ParseSecret(string field)
    {
        var text = field.Trim().Split(' ', 2, StringSplitOptions.TrimEntries) switch
        {
            [var scheme, var secret] when scheme.Equals("Bearer", StringComparison.OrdinalIgnoreCase) => secret,
            [var scheme, var pair] when scheme.Equals("Basic", StringComparison.OrdinalIgnoreCase) && Base64.IsValid(pair) =>
                Encoding.UTF8.GetString(Convert.FromBase64String(pair)).Split(':', 2)[^1].Trim(),
            _ => "",
        };
        try
        {
            var secret = text.StartsWith(ConnectionString.Scheme, StringComparison.Ordinal)
                ? ConnectionString.Parse(text).Credentials.Secret.ToArray()
                : Convert.FromHexString(text);
            return secret.Length > 0 ? secret : [0];
        }
        catch (FormatException)
        {
            return [0];
        }
    }

    /// <summary>
    /// Many clients send a password only after a challenge. A browser gets none: it would keep the password, and send
    /// it with the requests of other sites too. Every browser's User-Agent names Gecko.
    /// </summary>
    public static bool MayOfferBasic(HttpExchange exchange, ApiConnection connection) =>
        connection.IsPrivate
        && exchange.Header("Sec-Fetch-Site") is null
        && exchange.Header("User-Agent")?.Contains("Gecko", StringComparison.Ordinal) != true;

    /// <summary>A connection keeps its login while its requests have the same Authorization field.</summary>
    /// <exception cref="KvException">The caller is not admitted, or the node has no connection slot.</exception>
    public Principal Authenticate(HttpExchange exchange, ApiConnection connection)
    {
        var field = exchange.Header("Authorization");
        if (connection.LoginOf(field)?.Principal is { } known) return known;
        if (connection.HasFixedLogin)
            throw ApiErrors.Invalid("this connection has shown its token before its first request", "leave out the Authorization header");
        var secret = field is null ? [] : ParseSecret(field);
        var login = Login.Authenticate(host, connection.Origin, secret, key: null, log, out var failure, connection.IsPrivate);
        if (login?.Principal is not { } principal) throw Refusal(failure);
        return connection.TryAdmit(login, field) ? principal : throw ApiErrors.NoSlot();
    }

    public static KvException Refusal(LoginFailure failure) => failure switch
    {
        LoginFailure.NoToken => new(KvError.Unauthorized, "this cluster needs a token") { Advice = SendToken },
        LoginFailure.NoTokensYet => new(KvError.Unavailable, Login.NoTokensYet) { Retryable = true },
        LoginFailure.StaleTokens => new(KvError.Unavailable, Login.StaleTokens) { Retryable = true },
        LoginFailure.InvalidToken => new(KvError.Unauthorized, "the token is malformed, unknown, revoked or expired") { Advice = SendToken },
        _ => new(KvError.Unauthorized, "the token was sent without TLS")
        {
            Advice = "use https:// on the same port, with the CA from 'sudo kvctl cluster ca'. Treat the token as leaked: 'sudo kvctl token rotate NAME'",
        },
    };
}
