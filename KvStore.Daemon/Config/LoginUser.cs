using System.Globalization;
using System.Runtime.InteropServices;

namespace KvStore.Daemon.Config;

/// <summary>Finds the names of this host's users, for the authors of changes.</summary>
internal static unsafe partial class LoginUser
{
    /// <summary>The user who has logged in, also behind sudo. Without a login session, it is the user of this process.</summary>
    public static string Own => field ??= NameOf(LoginId() ?? Libc.EffectiveUser());

    /// <summary>Returns the number if the user has no name. A directory service may make it block.</summary>
    public static string NameOf(uint user)
    {
        const int BufferBytes = 16 << 10;
        var entry = stackalloc nint[8]; // struct passwd, which begins with the name
        var buffer = stackalloc byte[BufferBytes];
        return FindUser(user, entry, buffer, BufferBytes, out var found) == 0 && found != 0 ? Marshal.PtrToStringUTF8(entry[0])! : $"{user}";
    }

    private static uint? LoginId()
    {
        try
        {
            return uint.TryParse(File.ReadAllBytes("/proc/self/loginuid"), CultureInfo.InvariantCulture, out var id) && id != uint.MaxValue ? id : null;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // A kernel without auditing has no such file.
            return null;
        }
    }

    [LibraryImport("libc.so.6", EntryPoint = "getpwuid_r")]
    private static partial int FindUser(uint user, nint* entry, byte* buffer, nuint bytes, out nint found);
}
