using KvStore.Daemon.Listeners.Http;

namespace KvStore.Daemon.Api.Routes;

/// <summary>One operation of the HTTP API. Dispatch, the check of the input and the OpenAPI description all follow from it.</summary>
/// <param name="Path">It may end with <c>{key}</c>, which stands for the rest of the path.</param>
/// <param name="Id">The name that generated clients give the operation.</param>
internal sealed record Route(string Method, string Path, string Id, string Summary, Func<ApiRequest, ValueTask<HttpResponse>> Serve)
{
    private const string KeyTemplate = "{key}";

    public bool HasKey => Stem.Length < Path.Length;

    /// <summary>The path without its key.</summary>
    public string Stem { get; } = Path.EndsWith(KeyTemplate, StringComparison.Ordinal) ? Path[..^KeyTemplate.Length] : Path;

    public Parameter[] Parameters { get; init; } = [];

    /// <summary>The media type and meaning of the body. Null if the route takes none.</summary>
    public (string Type, string Meaning)? Body { get; init; }

    public int MaxBodyBytes { get; init; }

    /// <summary>The responses that are no failures.</summary>
    public required Success[] Successes { get; init; }

    /// <summary>Whether it needs no token.</summary>
    public bool IsPublic { get; init; }

    public bool Matches(string path) => HasKey ? path.StartsWith(Stem, StringComparison.Ordinal) : path == Path;
}

/// <summary>A response of a route.</summary>
/// <param name="Contents">Each media type that it can have, with the kinds of documents in it.</param>
internal sealed record Success(int Status, string Meaning, params (string Type, string[] Schemas)[] Contents)
{
    public const string Bytes = "application/octet-stream";
    public const string Json = "application/json";
    public const string JsonLines = "application/x-ndjson";

    /// <summary>A proxy may drop an unknown header, and a client must never take a delta for a whole page.</summary>
    public const string DeltaLines = JsonLines + "; delta=true";

    public (string Name, string Meaning)[] Headers { get; init; } = [];
}
