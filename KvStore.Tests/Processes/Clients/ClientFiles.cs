using KvStore.Tests.Tidy;

namespace KvStore.Tests.Processes.Clients;

/// <summary>The generated files of the Python and Node clients, and the tools that build.sh has installed.</summary>
internal static class ClientFiles
{
    private static readonly string s_modules = $"{SourceFiles.Root}/out/tools/typescript/node_modules";

    public static string Tsc => $"{s_modules}/.bin/tsc";

    public static string NodeTypes => $"{s_modules}/@types";

    /// <summary>Writes the single files that users copy.</summary>
    public static void Bundle(string folder) =>
        new ProcessRunner($"{SourceFiles.Root}/packaging/bundle-clients.sh", [folder]).Output();
}
