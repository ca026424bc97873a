using NUnit.Framework;

namespace KvStore.Tests.Releases;

/// <summary>
/// Marks a test that needs the executables of a release before the newest one. No tier runs it, so CI does not grow
/// with each release. `./build.sh qualify releases` does. A long test with the newest release may have it, too.
/// </summary>
[AttributeUsage(AttributeTargets.Class | AttributeTargets.Method)]
internal sealed class OldReleaseAttribute() : CategoryAttribute(Category)
{
    public const string Category = "OldRelease";
}
