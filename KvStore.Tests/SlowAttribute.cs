using NUnit.Framework;

namespace KvStore.Tests;

/// <summary>The NUnit category <c>Slow</c>: `./build.sh test` leaves these tests out, and `./build.sh test --slow` runs only them.</summary>
[AttributeUsage(AttributeTargets.Class | AttributeTargets.Method)]
internal sealed class SlowAttribute() : CategoryAttribute(Category)
{
    public const string Category = "Slow";
}
