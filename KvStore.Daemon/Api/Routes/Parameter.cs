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

    /// <summary>Whether the route only checks that its value is one of <see cref="Words"/>.</summary>
    public bool IsIgnored { get; init; }

    /// <summary>Its type in JSON Schema.</summary>
    public string Type { get; init; } = "string";

    /// <summary>Its only values. Empty if there is no such list.</summary>
    public string[] Words { get; init; } = [];

    public bool IsRequired { get; init; }

    /// <summary>Returns it for another method of the same path. Some programs have one URL for all methods.</summary>
    public Parameter AsIgnored() => this with
    {
        Meaning = "ignored, so that one URL serves reads and writes",
        IsIgnored = true,
        IsOnlyDescribed = true,
    };
}

/// <summary>A parameter whose text stands for a value.</summary>
/// <param name="Expected">Completes "NAME must be ...".</param>
/// <param name="Convert">Returns null for malformed text.</param>
internal sealed record Parameter<T>(string Name, string Meaning, string Expected, Func<string, T?> Convert) : Parameter(Name, Meaning)
    where T : struct;
