namespace KvStore.Daemon.Api.Routes;

/// <summary>A parameter in the query, or a header field. This kind takes any bytes.</summary>
internal record Parameter(string Name, string Meaning)
{
    public bool IsHeader { get; init; }

    /// <summary>
    /// Whether OpenAPI has it only in the route's description. A further parameter of a released route would change the
    /// signatures of generated clients.
    /// </summary>
    public bool IsOnlyDescribed { get; init; }

    /// <summary>Its type in JSON Schema.</summary>
    public string Type { get; init; } = "string";

    /// <summary>Its only values. Empty if there is no such list.</summary>
    public string[] Words { get; init; } = [];

    public bool IsRequired { get; init; }
}

/// <summary>A parameter whose text stands for a value.</summary>
/// <param name="Expected">Completes "NAME must be ...".</param>
/// <param name="Convert">Returns null for malformed text.</param>
internal sealed record Parameter<T>(string Name, string Meaning, string Expected, Func<string, T?> Convert) : Parameter(Name, Meaning)
    where T : struct;
