using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Packaging;

[Parallelizable]
internal sealed class GlibcTests
{
    [TestCase("GLIBC_2.4", true)]
    [TestCase("GLIBC_2.34", true)]
    [TestCase("GLIBC_2.38", false)]
    [TestCase("GLIBC_ABI_DT_RELR", false)]
    public void A_release_needs_at_most_the_documented_glibc(string version, bool passes)
    {
        var result = Shell.Local.Try($$"""
            check=$PWD/packaging/check-glibc.sh work=$(mktemp -d)
            trap 'rm -r "$work"' EXIT
            cd "$work"
            echo '{{version}} { f; };' > versions
            echo 'void f(void) {}' | cc -shared -nostdlib -Wl,--version-script=versions -o libf.so -x c -
            echo 'void f(void); void g(void) { f(); }' | cc -shared -nostdlib -o user -x c - -L. -lf
            "$check" user
            """);
        (result.ExitCode, result.ToString().Contains($"user needs {version}")).ShouldBe((passes ? 0 : 1, !passes));
    }
}
