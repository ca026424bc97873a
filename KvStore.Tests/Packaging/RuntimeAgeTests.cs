using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Packaging;

[Slow]
[Parallelizable]
internal sealed class RuntimeAgeTests
{
    [TestCase("10.0.9 10.0.15 10.0.12 11.0.0", "warning: .NET 10.0.15 is published")]
    [TestCase("10.0.9 10.0.12 10.0.13-rc.1 11.0.0", "$")]
    [TestCase("10.0.9", "$")]
    [TestCase("", "warning: NuGet did not say")]
    public void A_release_names_its_runtime_and_a_newer_patch(string published, string warning)
    {
        var packages = string.Join(',', published.Split(' ').Select(version => $$"""{"version":"{{version}}"}"""));
        var result = Shell.Local.Try($$"""
            work=$(mktemp -d)
            trap 'rm -r "$work"' EXIT
            echo '{"components":[{"name":"Microsoft.NETCore.App.Runtime","version":"10.0.12"}]}' > "$work/bill"
            echo '{"searchResult":[{"packages":[{{packages}}]}]}' > "$work/found"
            printf '#!/bin/sh\ncat %s/found\n' "$work" > "$work/dotnet"
            chmod +x "$work/dotnet"
            PATH=$work:$PATH packaging/check-runtime.sh "$work/bill"
            """);
        result.ExitCode.ShouldBe(0, result.Error);
        result.Out.ShouldMatch($"^the programs contain .NET 10.0.12\n{warning}");
    }
}
