using NUnit.Framework;
using NUnit.Framework.Internal;

namespace KvStore.Tests;

/// <summary>
/// Starts a test before the others of its fixture, or a long fixture before the others of its namespace.
/// With NUnit's <see cref="DependsOnTestAttribute"/>, each of those others would have to name it.
/// </summary>
[AttributeUsage(AttributeTargets.Class | AttributeTargets.Method)]
internal sealed class RunsFirstAttribute() : PropertyAttribute(PropertyNames.Order, 1);
