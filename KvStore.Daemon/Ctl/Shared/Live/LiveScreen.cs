using System.Text;

namespace KvStore.Daemon.Ctl.Shared.Live;

/// <summary>
/// The whole screen of a terminal. A new picture is written over the old one, so that nothing flickers. Disposing it brings back what was there before.
/// </summary>
internal sealed class LiveScreen : IDisposable
{
    // The other screen of the terminal, and no cursor.
    private const string Enter = "\e[?1049h\e[?25l";

    // At the end also the usual codes of the arrow keys: .NET changes them when it looks at the terminal.
    private const string Leave = "\e[?1l\e>\e[?25h\e[?1049l";
    private const string Home = "\e[H";
    private const string ClearRestOfLine = "\e[K";
    private const string ClearRestOfScreen = "\e[J";

    private readonly CtlContext _context;
    private readonly CancellationTokenSource _quit = new();

    /// <param name="context">Its output is a terminal.</param>
    public LiveScreen(CtlContext context)
    {
        _context = context;
        context.Print(Enter);
        if (context.Streams.InIsTerminal) new Thread(AwaitQuit) { IsBackground = true }.Start();
    }

    /// <summary>Cancelled when the user types q.</summary>
    public CancellationToken Quit => _quit.Token;

    public void Show(string text)
    {
        var (columns, rows) = _context.Streams.ScreenSize();
        _context.Print(Picture(text, columns, rows));
        _context.Flush();
    }

    public void Dispose()
    {
        _context.Print(Leave);
        _context.Flush();
    }

    /// <summary>Returns the output that draws a text over the previous one. Lines that do not fit are dropped, and the last line counts them.</summary>
    public static string Picture(string text, int columns, int rows)
    {
        var lines = text.TrimEnd('\n').Split('\n');
        var picture = new StringBuilder(Home);
        var shown = lines.Length <= rows ? lines.Length : rows - 1;
        foreach (var line in lines.Take(shown)) picture.Append(Cut(line, columns)).Append(ClearRestOfLine).Append("\r\n");
        if (shown < lines.Length) picture.Append(Cut($"{lines.Length - shown} more lines need a larger window", columns)).Append(ClearRestOfLine);
        else picture.Length -= 2;
        return picture.Append(ClearRestOfScreen).ToString();
    }

    /// <summary>The beginning of a line. Colours take no columns.</summary>
    private static string Cut(string line, int columns)
    {
        var end = 0;
        for (var column = 0; end < line.Length; end++)
        {
            if (line[end] == '\e') end = line.IndexOf('m', end);
            else if (column++ == columns) break;
        }

        return line[..end];
    }

    private void AwaitQuit()
    {
        while (_context.Streams.ReadKey() is not ('q' or 'Q'))
        {
        }

        _quit.Cancel();
    }
}
