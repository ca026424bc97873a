using System.Text;
using KvStore.Daemon.Config;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Framework.Input;
using KvStore.Daemon.Ctl.Framework.Output;
using KvStore.Daemon.Ctl.Shared.Plans;
using KvStore.Daemon.Input;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Client.Listing;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl;

/// <summary>One invocation: its settings and its output.</summary>
/// <param name="endsUnread">When the reader of the output has gone, printing ends the command.</param>
internal sealed class CtlContext(CtlStreams streams, GlobalOptions.Settings settings, bool endsUnread, CancellationToken interrupted)
{
    private static readonly TimeSpan s_namesTimeout = TimeSpan.FromSeconds(1);

    private Task<NodeNames>? _askedNames;
    private BulkRetry? _retry;
    private Credentials? _learned;

    public CtlStreams Streams => streams;

    public GlobalOptions.Settings Settings => settings;

    /// <summary>Cancelled by Ctrl-C or SIGTERM.</summary>
    public CancellationToken Interrupted => interrupted;

    /// <summary>The retry policy of long-running commands.</summary>
    public BulkRetry Retry => _retry ??= new BulkRetry(this, settings.IsTimeoutGiven ? settings.Timeout : BulkRetry.Usual);

    /// <summary>Makes a command that is no bulk work give up after its usual timeout.</summary>
    public void RetryBriefly() => _retry = new BulkRetry(this, settings.Timeout);

    /// <summary>The node names for error messages. They are node IDs until a command has fetched the topology.</summary>
    public NodeNames Names { get; set; } = NodeNames.Numbers;

    /// <summary>The key that the command's error names, if the command is about one.</summary>
    public byte[]? Key { get; set; }

    /// <summary>Returns a context for a command that always prints JSON.</summary>
    public CtlContext WithJson() => new(streams, settings with { Json = true }, endsUnread, interrupted);

    /// <summary>
    /// Returns a context whose command runs to completion even if its output is closed or its disk is full. The exit status still reports the outcome.
    /// </summary>
    public CtlContext ToTheEnd() => new(streams, settings, endsUnread: false, interrupted);

    /// <summary>Returns a context that discards standard output.</summary>
    public CtlContext WithoutResults() => new(streams with { Out = Stream.Null }, settings, endsUnread, interrupted);

    /// <summary>Returns a context for the node at a local socket, whatever endpoints and credentials the user has named.</summary>
    public CtlContext At(string socket) => new(streams, settings with { Endpoints = [socket], Credentials = null }, endsUnread, interrupted);

    /// <summary>Returns a context whose new connections give their writes another origin.</summary>
    public CtlContext WritingAs(WriteOrigin origin) =>
        new(streams, settings with { WriteOrigin = origin }, endsUnread, interrupted);

    /// <summary>Returns a context whose new connections mark their manual writes as one command with so many keys.</summary>
    public CtlContext Stamped(int keys) =>
        settings.WriteOrigin.IsManual ? WritingAs(settings.WriteOrigin with { Stamp = ChangeStamp.For(keys) }) : this;

    /// <summary>Prints a warning, if there is one.</summary>
    public void Warn(string? warning)
    {
        if (warning is not null) Say($"kvctl: {warning}");
    }

    /// <summary>Returns a context that another token interrupts.</summary>
    public CtlContext Until(CancellationToken cancellation) => new(streams, settings, endsUnread, cancellation);

    /// <summary>Connects to the first endpoint that answers, for a request or a few.</summary>
    /// <param name="id">The idempotency ID of the write that will follow.</param>
    /// <exception cref="KvException">None answers.</exception>
    /// <exception cref="UsageException">The ID expires too far in the future.</exception>
    public async Task<KvClient> ConnectAsync(IdempotencyId id = default)
    {
        var client = await ConnectAsync(ClientOptions with { CoordinatorOnly = true });
        if (id.NotAfterMs == IdempotencyId.NoExpiry || client.ClusterTimeMs == 0 || id.NotAfterMs <= client.ClusterTimeMs + IdempotencyId.LongestMs)
            return client;
        await client.DisposeAsync();
        throw new UsageException($"the id {id} expires more than an hour from now: use a TIME at most one hour ahead");
    }

    /// <summary>Connects to all nodes, for commands that read or write much.</summary>
    /// <exception cref="KvException">No endpoint answers, or there is no cluster.</exception>
    public Task<KvClient> ConnectToAllAsync() => ConnectToAllAsync(ClientOptions);

    /// <inheritdoc cref="ConnectToAllAsync()"/>
    public async Task<KvClient> ConnectToAllAsync(KvClientOptions options)
    {
        var client = await ConnectAsync(options with { SessionConsistency = false });
        if (client.KnownTopology is not null) return client;
        await client.DisposeAsync();
        throw new KvException(KvError.NotInitialized, "there is no cluster yet");
    }

    /// <summary>Connects to the cluster of another client in the same way, but with this context's origin of writes.</summary>
    /// <exception cref="KvException">No endpoint of that cluster answers.</exception>
    /// <exception cref="UsageException">A doubt is open. The writes of each bulk command begin here.</exception>
    public async Task<KvClient> ReconnectAsync(KvClient other)
    {
        Doubt.Refuse(null, this);
        var clusterId = other.KnownTopology?.ClusterId ?? 0;
        return await KvClient.ConnectAsync(
            other.Options with { WriteOrigin = settings.WriteOrigin, ClusterId = clusterId }, interrupted);
    }

    /// <summary>
    /// Connects. A user who may open the local node's socket also gets credentials for the other nodes, and keeps them if the local node stops.
    /// </summary>
    /// <exception cref="KvException">No endpoint answers.</exception>
    public async Task<KvClient> ConnectAsync(KvClientOptions options)
    {
        if (options.Credentials is null && !options.Endpoints.Any(NodeAddress.IsPath) && NodeAddress.IsPath(OwnNode.Endpoint()))
            _learned ??= await CredentialsOfOwnNodeAsync();
        try
        {
            var socket = options.Credentials is not null || _learned is null ? null
                : options.Endpoints.Concat(settings.Endpoints).Append(OwnNode.Endpoint()).FirstOrDefault(NodeAddress.IsPath);
            var user = socket is not null || options.Endpoints.Any(NodeAddress.IsPath) ? LoginUser.Own : "";
            var client = await KvClient.ConnectAsync(
                options with { Credentials = options.Credentials ?? _learned, CredentialsSocket = socket, User = user }, interrupted);
            _learned = client.Credentials ?? _learned;
            return client;
        }
        catch (KvException e) when (e.Code == KvError.Unreachable && options.Credentials is null && _learned is not null
            && options.Endpoints.All(endpoint => HostPort.TryParse(endpoint, out var host) && host.IsLoopback))
        {
            // The endpoints may belong to another cluster, such as 'kvd dev'. This fallback is for loopback only: on a network, an attacker could force the
            // downgrade.
            return await KvClient.ConnectAsync(options, interrupted);
        }
    }

    /// <summary>
    /// Returns the rights of this invocation's token. Null without a token, or if the nodes cannot tell.
    /// </summary>
    public async Task<AccessToken?> OwnTokenAsync(KvClient client)
    {
        if (settings.Credentials is null) return null;
        var request = new OtherRequest(FrameType.Tokens, OwnTokenRequest.Encode, isRepeatable: true);
        var reply = await client.AskAsync(Target.AnyNode, request, TokensReply.Decode, default, interrupted);
        return reply.Tokens is [var own] ? own : null;
    }

    private async Task<Credentials?> CredentialsOfOwnNodeAsync()
    {
        try
        {
            await using var own = await KvClient.ConnectAsync(ClientOptions with { Endpoints = [OwnNode.Endpoint()], CoordinatorOnly = true }, interrupted);
            return own.Credentials;
        }
        catch (KvException e) when (e.Code != KvError.Cancelled)
        {
            return null;
        }
    }

    public KvClientOptions ClientOptions => new()
    {
        Endpoints = settings.Endpoints,
        Credentials = settings.Credentials,
        Timeout = settings.Timeout,
        WriteOrigin = settings.WriteOrigin,
        Name = $"kvctl {BuildInfo.Version}",
    };

    /// <summary>Prints bytes as they are.</summary>
    /// <exception cref="OutputClosedException">The reader has gone, and nothing is left to do.</exception>
    public void Print(ReadOnlySpan<byte> bytes)
    {
        try
        {
            streams.Out.Write(bytes);
        }
        catch (Exception lost) when (!endsUnread && lost is OutputClosedException or IOException)
        {
            // Later output fails in the same way, and so does the final flush.
        }
    }

    public void Print(string text) => Print(Encoding.UTF8.GetBytes(text));

    /// <summary>Ends a document and prints it.</summary>
    public void Print(DocumentWriter document)
    {
        using (document) Print(document.Finish().Span);
    }

    /// <summary>Prints an answer: the document with --json, else the text.</summary>
    public void Print(DocumentWriter document, string text)
    {
        using (document) Print(settings.Json ? document.Finish().Span : Encoding.UTF8.GetBytes(text));
    }

    /// <summary>Reports a failed request: a document on standard output with --json, else text on standard error.</summary>
    /// <param name="key">Null when the request was not about one key.</param>
    /// <param name="requested">The consistency asked for, if there is one.</param>
    /// <returns>The exit status it means.</returns>
    public int Fail(RequestError error, byte[]? key = null, string? requested = null, NodeNames? names = null)
    {
        if (names is null || names == NodeNames.Numbers)
            names = error.Missing.Count > 0 ? (_askedNames ??= AskForNamesAsync()).GetAwaiter().GetResult() : Names;
        if (settings.Json) Print(ErrorDocument.Json(key, error, requested, names));
        else Say(CtlError.Text(key, error, names));
        return ExitCode.Of(error);
    }

    /// <summary>Reads all pages of a scan, and retries each one that fails. They may show half a batch.</summary>
    public IAsyncEnumerable<ScanPage> ScanAsync(KvClient client, ScanRequest request) => ScanPages.ReadAsync(
        request, next => Retry.RunAsync(async _ => await client.ScanPageAsync(next, cancellation: Interrupted), Interrupted));

    /// <summary>Returns a reader that shows each partition at one moment.</summary>
    /// <param name="retries">Whether a step that has failed is repeated, as in <see cref="ScanAsync"/>.</param>
    /// <param name="received">See <see cref="MomentScan.Received"/>.</param>
    public MomentScan AtOneMoment(KvClient client, ListingMemory memory, bool retries, Action<long>? received = null) =>
        new(client, memory)
        {
            Retry = (step, stop) => retries ? Retry.RunAsync(step, stop) : step(),
            Received = received,
            Joining = () => Say("kvctl: a primary cannot be reached, so the records may show half a batch"),
        };

    /// <summary>An error lists the missing nodes by number. Most commands have no other use for the names, so they ask only then.</summary>
    private async Task<NodeNames> AskForNamesAsync()
    {
        if (Names != NodeNames.Numbers) return Names;
        try
        {
            using var limit = new CancellationTokenSource(s_namesTimeout);
            await using var client =
                await KvClient.ConnectAsync(ClientOptions with { CoordinatorOnly = true, Credentials = settings.Credentials ?? _learned }, limit.Token);
            return new NodeNames(await client.Admin.TopologyAsync(cancellation: limit.Token));
        }
        catch (KvException)
        {
            return NodeNames.Numbers;
        }
    }

    /// <summary>Flushes standard output.</summary>
    /// <exception cref="OutputClosedException">As for <see cref="Print(ReadOnlySpan{byte})"/>.</exception>
    public void Flush()
    {
        try
        {
            streams.Out.Flush();
        }
        catch (Exception lost) when (!endsUnread && lost is OutputClosedException or IOException)
        {
            // The final flush reports the failure.
        }
    }

    /// <summary>A line for the user, on standard error. On a terminal it takes the place of a progress bar, which then appears below it.</summary>
    public void Say(string message) => streams.Error.WriteLine((streams.ErrorIsTerminal ? ProgressBar.ClearLine : "") + RawArguments.Printable(message));
}
