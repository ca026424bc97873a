using KvStore.Tests.Systemd;
using Shouldly;

namespace KvStore.Tests.Processes.Clients;

/// <summary>The first programs of the guide for Python and Node, beside a copy of the client.</summary>
internal static class ClientExample
{
    /// <summary>It has one URL, so that a test can put a proxy in its place.</summary>
    private const string Urls = """["https://host1:7402"]""";

    public static string Of(string file) => new HowTo("use-python-and-node.md")[file].Replace("kvd-client", "./kvd.mjs");

    /// <summary>Returns the program for the HTTP API's own port. It needs ca.pem and shop.token.</summary>
    public static string WithUrls(string file)
    {
        var (import, options) = file.EndsWith(".py", StringComparison.Ordinal)
            ? ("", "token=open(\"shop.token\").read(), ca_file=\"ca.pem\"")
            : ("import { readFileSync } from \"node:fs\";\n",
                """{ token: readFileSync("shop.token", "utf8"), ca: readFileSync("ca.pem") }""");
        Of(file).ShouldContain("Client()");
        return import + Of(file).Replace("Client()", $"Client({Urls}, {options})");
    }
}
