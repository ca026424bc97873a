using KvStore.Tests.Processes;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Packaging;

/// <summary>The scripts on hosts that lack something. Their PATH has no compiler and no package manager.</summary>
[Parallelizable]
internal sealed class BuildHostTests
{
    [TestCase("Darwin", "", "dev", "needs Linux, and this is Darwin")]
    [TestCase("MINGW64_NT-10.0", "", "test --slow", "needs Linux")]
    [TestCase("FreeBSD", "", "package", "needs Linux")]
    [TestCase("Linux", "musl libc", "build", "needs glibc")]
    [TestCase("Linux", "GNU libc", "image", "Debian or Ubuntu")]
    public void Another_system_is_refused_with_a_remedy(string kernel, string libc, string verb, string reason)
    {
        var result = RunOn(kernel, libc, $"./build.sh {verb}");
        result.ExitCode.ShouldBe(1);
        result.Error.ShouldContain(reason);
        result.Error.ShouldContain($"dotnet/sdk:11.0 ./build.sh {verb}\n");
    }

    [TestCase("Darwin", "help", "usage:")]
    [TestCase("Darwin", "package --client", "SDK 11.0 is needed")]
    [TestCase("Linux", "build", "SDK 11.0 is needed")]
    public void A_verb_that_can_work_goes_on(string kernel, string verb, string next) =>
        $"{RunOn(kernel, "GNU libc", $"./build.sh {verb}")}".ShouldContain(next);

    [Test]
    public void No_package_passes_without_lintian()
    {
        var result = RunOn("Linux", "GNU libc", "packaging/check-deb.sh kvd.deb");
        result.ExitCode.ShouldBe(1);
        result.Error.ShouldContain("lintian is missing");
    }

    private static ProcessResult RunOn(string kernel, string libc, string command) => Shell.Local.Try($"""
        bin=$(mktemp -d)
        trap 'rm -r "$bin"' EXIT
        printf '#!/bin/sh\necho {kernel}\n' > "$bin/uname"
        printf '#!/bin/sh\necho {libc} >&2; exit 1\n' > "$bin/ldd"
        chmod +x "$bin"/*
        for tool in bash cat dirname mktemp realpath rm; do ln -s "$(command -v $tool)" "$bin"; done
        PATH=$bin {command}
        """);
}
