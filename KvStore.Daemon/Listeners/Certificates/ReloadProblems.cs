using KvStore.Daemon.Config;
using Microsoft.Extensions.Logging;

namespace KvStore.Daemon.Listeners.Certificates;

/// <summary>Logs a failed reload once, when it is seen for the second time. A renewal writes two files, which do not match in between.</summary>
/// <param name="what">Names what stays in use, with its verb.</param>
internal sealed class ReloadProblems(string what, ILogger log)
{
    private string _problem = "";
    private bool _isLogged;

    public void Try(Action reload)
    {
        try
        {
            reload();
            _problem = "";
        }
        catch (ConfigException broken) when (broken.Message != _problem)
        {
            (_problem, _isLogged) = (broken.Message, false);
        }
        catch (ConfigException)
        {
            if (!_isLogged) log.LogError("the previous {What} in use, but the next start will fail: {Problem}", what, _problem);
            _isLogged = true;
        }
    }
}
