using KvStore.Tests;
using NUnit.Framework;
using NUnit.Framework.Interfaces;
using NUnit.Framework.Internal;

[assembly: SlowFolders]

namespace KvStore.Tests;

/// <summary>Marks the fixtures that test the executables <see cref="SlowAttribute"/>, so that they get the native ones.</summary>
[AttributeUsage(AttributeTargets.Assembly)]
internal sealed class SlowFoldersAttribute : NUnitAttribute, IApplyToTest
{
    private static readonly string[] s_folders = ["Processes", "Releases"];

    public void ApplyToTest(Test test)
    {
        if (test is not TestFixture)
        {
            foreach (var child in test.Tests.Cast<Test>()) ApplyToTest(child);
        }
        else if (s_folders.Contains(test.FullName.Split('.')[2]))
        {
            test.Properties.Add(PropertyNames.Category, SlowAttribute.Category);
        }
    }
}
