using KvStore.Core.Node.Requests;
using KvStore.Core.Node.Runtime;
using KvStore.Daemon.Api.Routes;
using KvStore.Daemon.Listeners;
using KvStore.Daemon.Listeners.Http;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using Microsoft.Extensions.Logging;

namespace KvStore.Daemon.Api;

/// <summary>Answers each request of the API listener: by a route under <c>/v1</c>, or by one of the pages.</summary>
/// <remarks>
/// A request takes this path:
/// <list type="number">
/// <item>An accepted connection counts against <see cref="HandshakeLimits"/> until a request on it is authenticated. An event loop
/// serves it, and Kestrel runs on that loop, so a small request changes no thread.</item>
/// <item><see cref="ApiHandler"/> finds the route, authenticates the caller, and reads the body within the memory of its <see cref="ApiConnection"/>.</item>
/// <item>The route sends requests of the binary protocol through <see cref="NodeCalls"/> to the host. So authorization, limits and
/// outcomes are those of every other client.</item>
/// <item>The route renders one of kvctl's documents. Work that grows with its input moves to the worker of <see cref="ApiContext"/> first.</item>
/// </list>
/// </remarks>
/// <param name="publicPages">The pages that need no token, because they say nothing about the cluster or its data.</param>
internal sealed class ApiHandler(
    ApiContext node, ApiAccess access, AnonymousAccess anonymous, HttpPages? pages, IReadOnlySet<string> publicPages, ILogger log)
{
    private readonly ApiAdmission _admission = new(node);

    public async Task RespondAsync(HttpExchange exchange)
    {
        var connection = exchange.Feature<ApiConnection>();
        connection.OnRequest();
        try
        {
            var response = await AnswerAsync(exchange, connection);
            connection.Reservation.ReleaseAll();
            connection.Pooled.Return(kept: response.Body.Span);

            // The response to a write is sent in any case, because it must not become a refusal.
            if (!connection.Reservation.TryAdd(response.Body.Length) && !IsWrite(exchange)) response = Failure(exchange, ApiErrors.NoMemory());
            if (connection.HasSlot && exchange.Header("Idempotency-Key") is not null && node.TimeMs is > 0 and var nowMs)
                response = response with { Headers = [.. response.Headers, ("Kvd-Time", $"{nowMs}")] };
            connection.OnSending();

            // A connection without a slot would be closed at its handshake timeout, perhaps under a later request.
            await exchange.SendAsync(response, isLast: !connection.HasSlot, connection.YieldAsync);
        }
        finally
        {
            connection.OnAnswered();
        }

        // Otherwise a client that pipelines would keep the loop. Corked refusals stop when the input is empty.
        if (!connection.Http.Writer.IsCorked) await connection.YieldAsync();
    }

    private static bool IsWrite(HttpExchange exchange) =>
        exchange.Method is "PUT" or "POST" or "DELETE" && !exchange.Path.SequenceEqual(GetManyRoute.Route.Path)
        && !exchange.Path.SequenceEqual(ChangesRoute.Route.Path);

    private async ValueTask<HttpResponse> AnswerAsync(HttpExchange exchange, ApiConnection connection)
    {
        var path = exchange.Path.ToString();
        var route = RouteTable.Find(exchange.Method, path);
        Principal? principal = null;
        ApiRequest? request = null;
        ListenerAdmission.Turn? turn = null;
        try
        {
            if (!(route?.IsPublic ?? publicPages.Contains(path))) principal = access.Authenticate(exchange, connection);
            if (await anonymous.RefusalOfAsync(exchange, connection, principal, path) is var (status, message))
                return Failure(exchange, new KvException(KvError.Unauthorized, message), status: status);
            if (route is null && (pages is null || path.StartsWith(RouteTable.Root, StringComparison.Ordinal))) return NoRoute(exchange, path);
            if (route is null) return await PageAsync(exchange, path);
            var needsTurn = ApiAdmission.Covers(route);
            var bodyBytes = Math.Min(exchange.ContentLength ?? 0, route.MaxBodyBytes);
            if (needsTurn && _admission.TryShed(connection, bodyBytes))
            {
                // The next requests are late too, and a send for each refusal would take most of the CPU time.
                connection.Http.Writer.IsCorked = true;
                return _admission.Refuse(OverloadCause.ConnectionBacklog, principal);
            }

            await connection.Http.Writer.UncorkAsync();
            request = new ApiRequest(route, exchange, node, principal);
            turn = needsTurn ? await _admission.EnterAsync(request, route, principal, bodyBytes) : null;
            if (needsTurn && turn is null) return _admission.Refuse(OverloadCause.ConcurrentWrites, principal);
            await request.ReadBodyAsync();
            turn?.OnRead();
            return await request.NegotiateAsync(await route.Serve(request));
        }
        catch (KvException failure)
        {
            if (failure.Code == KvError.Overloaded && !connection.WasRefusedByNode) NoteRefusal(exchange, failure);
            var needsToken = failure.Code == KvError.Unauthorized && (principal is null || AnonymousAccess.IsAnonymous(principal));
            var response = Failure(exchange, failure, request, needsToken ? 401 : 0);

            // Python's urllib, and so Ansible, fails if it does not know the scheme of the first challenge.
            return needsToken && ApiAccess.MayOfferBasic(exchange, connection)
                ? response with { Headers = [("WWW-Authenticate", "Basic realm=\"kvd\""), .. response.Headers] }
                : response;
        }
        catch (Exception bug)
        {
            log.LogError(bug, "{Method} {Route} failed", route?.Method, route?.Path);
            return Failure(exchange, new KvException(KvError.Internal, "the request failed by a bug: see the node's log", Outcome.Unknown));
        }
        finally
        {
            turn?.Dispose();
            request?.Dispose();
        }
    }

    private void NoteRefusal(HttpExchange exchange, KvException refusal) => node.Host.NoteOverload(
        OverloadCause.Of(refusal.Message), IsWrite(exchange) ? RequestKind.Put : RequestKind.Get, refusal.Message);

    private async ValueTask<HttpResponse> PageAsync(HttpExchange exchange, string path)
    {
        await exchange.Connection.Writer.UncorkAsync();
        await node.Worker.SwitchTo(exchange.Feature<ApiConnection>().Host);
        return pages!.Respond(exchange.Method, path);
    }

    private HttpResponse NoRoute(HttpExchange exchange, string path)
    {
        var allowed = string.Join(", ", RouteTable.MethodsOf(path));
        var advice = RouteTable.Find(exchange.Method, $"{path}/") is null
            ? $"GET {RouteTable.DescriptionPath} lists the routes"
            : ApiErrors.WhereTheKeyGoes(path);
        if (allowed.Length == 0) return Failure(exchange, new KvException(KvError.InvalidRequest, "there is no such route") { Advice = advice }, status: 404);
        return Failure(exchange, ApiErrors.Invalid($"this route takes {allowed}", advice), status: 405) with { Headers = [("Allow", allowed)] };
    }

    private HttpResponse Failure(
        HttpExchange exchange, KvException failure, ApiRequest? request = null, int status = 0) =>
        ApiErrors.Response(failure, IsWrite(exchange), node.Names, request, status);
}
