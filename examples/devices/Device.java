import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedInputStream;
import java.io.DataInputStream;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.io.UncheckedIOException;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Semaphore;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import javax.net.ssl.SSLParameters;
import javax.net.ssl.SSLSocket;
import javax.net.ssl.SSLSocketFactory;

/**
 * A device that receives the messages of one key over TCP. Copy this file, and put your own code
 * into onMessage and onGap. docs/reference/protocol.md describes the protocol.
 *
 * <p>The main thread reads. Heartbeats and receipts have their own threads, so that a long
 * download or a slow handler does not delay them.
 */
public final class Device {
  /** The time between two heartbeats. */
  private static final int HEARTBEAT_SECONDS = Integer.getInteger("heartbeat", 180);

  /** The longest delay that a working network may cause. */
  private static final int TIMEOUT_SECONDS = Integer.getInteger("timeout", 30);

  /** After this much silence, both the device and the node consider the link dead. */
  private static final int SILENCE_SECONDS = HEARTBEAT_SECONDS + TIMEOUT_SECONDS;

  private static final Path POSITION_FILE = Path.of("position");

  // The JDK has no JSON parser. Without a VERSION in sub, the payload is always a string and the
  // fields have a fixed order, so a pattern is enough.
  private static final Pattern MESSAGE =
      Pattern.compile("\\{\"msg\":\"(.*)\",\"mid\":(\\d{1,18}),.*", Pattern.DOTALL);

  private final URI node;
  private final String key;
  private final String token;

  /** The last gap notice. The node repeats it at each reconnect, until a message follows. */
  private String reportedGap = "";

  /** The ID of the last handled message. With 0, the node sends all stored messages. */
  private volatile long position;

  private Device(URI node, String key, String token) {
    this.node = node;
    this.key = key;
    this.token = token;
  }

  public static void main(String[] args) throws IOException, InterruptedException {
    String token = System.getenv("GOPUSH_TOKEN");
    if (args.length != 2 || token == null || !args[0].matches("https?://.+:\\d+")) {
      System.err.println("usage: GOPUSH_TOKEN=TOKEN java Device http[s]://HOST:PORT KEY");
      System.exit(2);
    }
    new Device(URI.create(args[0]), args[1], token).run();
  }

  /** Handles a message. After a crash or a power cut, the last messages may arrive again. */
  private void onMessage(String payload) {
    System.out.println("message " + payload);
  }

  /** Handles the loss of messages. A real device would load its state from the backend. */
  private void onGap() {
    System.out.println("gap");
  }

  /** Stays subscribed until the node refuses the device, or the position cannot be saved. */
  private void run() throws IOException, InterruptedException {
    loadPosition();
    Backoff backoff = new Backoff();
    while (true) {
      long pauseMillis;
      try (Socket socket = new Socket()) {
        pauseMillis = subscribe(connect(socket), backoff);
        System.err.println("the node is busy or stopping");
      } catch (IOException e) {
        pauseMillis = backoff.nextMillis();
        System.err.println("disconnected: " + e);
      }
      Thread.sleep(pauseMillis);
    }
  }

  /** Connects the socket and returns it, wrapped in TLS if the URL begins with https. */
  private Socket connect(Socket socket) throws IOException {
    socket.connect(new InetSocketAddress(node.getHost(), node.getPort()), TIMEOUT_SECONDS * 1000);
    socket.setSoTimeout(TIMEOUT_SECONDS * 1000);
    if (!node.getScheme().equals("https")) {
      return socket;
    }
    SSLSocketFactory factory = (SSLSocketFactory) SSLSocketFactory.getDefault();
    SSLSocket tls = (SSLSocket) factory.createSocket(socket, node.getHost(), node.getPort(), true);
    SSLParameters parameters = tls.getSSLParameters();
    parameters.setEndpointIdentificationAlgorithm("HTTPS"); // Otherwise any host name is accepted.
    tls.setSSLParameters(parameters);
    return tls;
  }

  /** Receives messages until the node asks for a pause, which it returns in milliseconds. */
  private long subscribe(Socket socket, Backoff backoff) throws IOException {
    DataInputStream in = new DataInputStream(new BufferedInputStream(socket.getInputStream()));
    OutputStream out = socket.getOutputStream();
    out.write(encodeCommand("sub", key, "" + SILENCE_SECONDS, token, "", "" + position));
    String line = readLine(in);
    if (!line.equals("+h")) {
      return retryMillis(line);
    }
    System.err.println("subscribed after " + position);

    // This timeout starts again with every byte. A deadline for +h would be wrong, because on a
    // slow link that answer can wait for minutes behind a large message.
    socket.setSoTimeout(SILENCE_SECONDS * 1000);
    Thread heartbeats = startDaemon(() -> sendHeartbeats(out));

    // The first receipt is due at once. It makes a new device known to the node, and repeats a
    // receipt that the previous connection may have lost.
    Semaphore receiptDue = new Semaphore(1);
    Thread receipts = startDaemon(() -> sendReceipts(out, receiptDue));
    try {
      while (true) {
        line = readLine(in);
        if (line.matches("\\$\\d{1,8}")) {
          receiveMessage(in, Integer.parseInt(line.substring(1)));
          receiptDue.release();
        } else if (line.startsWith("+g ")) {
          receiveGap(line);
        } else if (line.startsWith("-k ")) {
          receiveRefusal(line, receiptDue);
        } else if (!line.equals("+h") && !line.startsWith("+k ")) {
          return retryMillis(line);
        }
        backoff.reset();
      }
    } finally {
      heartbeats.interrupt();
      receipts.interrupt();
    }
  }

  /** Returns the pause in the last line of a connection, or throws the error in that line. */
  private static long retryMillis(String line) throws IOException {
    if (line.matches("\\+r \\d{1,9}")) {
      return Long.parseLong(line.substring(3));
    }
    switch (line) {
      case "-a":
        throw new IllegalStateException("the node has refused the token; get a new one");
      case "-p":
        throw new IllegalStateException("the node has refused the command; its log says why");
      default:
        throw new IOException("the node has answered " + line);
    }
  }

  private void receiveMessage(DataInputStream in, int length) throws IOException {
    byte[] frame = new byte[length + 2]; // CR and LF follow the message.
    in.readFully(frame);
    Matcher message = MESSAGE.matcher(new String(frame, 0, length, UTF_8));
    if (!message.matches()) {
      throw new IOException("malformed message");
    }
    onMessage(unescape(message.group(1)));
    savePosition(Long.parseLong(message.group(2)));
    reportedGap = "";
  }

  /** Reports a new gap. The position stays, so that no receipt names a message that was lost. */
  private void receiveGap(String notice) {
    if (!notice.equals(reportedGap)) {
      onGap();
      reportedGap = notice;
    }
  }

  /** Logs that the node has refused a receipt, and plans another attempt if that may succeed. */
  private static void receiveRefusal(String line, Semaphore receiptDue) {
    System.err.println("receipt refused: " + line);
    if (line.matches("-k \\d+ unavailable( .*)?")) {
      long millis = ThreadLocalRandom.current().nextLong(5_000, 15_000);
      CompletableFuture.delayedExecutor(millis, TimeUnit.MILLISECONDS).execute(receiptDue::release);
    }
  }

  private static void sendHeartbeats(OutputStream out) {
    try {
      while (true) {
        Thread.sleep(HEARTBEAT_SECONDS * 1000L);
        write(out, "h");
      }
    } catch (IOException | InterruptedException e) {
      // The connection has ended, and the main thread reconnects.
    }
  }

  private void loadPosition() throws IOException {
    if (Files.exists(POSITION_FILE)) {
      position = Long.parseLong(Files.readString(POSITION_FILE).trim());
    }
  }

  /** Replaces the file in one step, so that a power cut cannot leave half of an ID. */
  private void savePosition(long id) {
    Path temporary = Path.of(POSITION_FILE + ".new");
    try {
      try (FileOutputStream file = new FileOutputStream(temporary.toFile())) {
        file.write(Long.toString(id).getBytes(UTF_8));
        file.getFD().sync();
      }
      Files.move(temporary, POSITION_FILE, StandardCopyOption.ATOMIC_MOVE);
    } catch (IOException e) {
      throw new UncheckedIOException(e); // Reconnecting would only repeat the message.
    }
    position = id;
  }

  /** Tells the node the position whenever receiptDue has a permit. */
  private void sendReceipts(OutputStream out, Semaphore receiptDue) {
    try {
      while (true) {
        receiptDue.acquire();
        receiptDue.drainPermits();
        write(out, "ack " + position + " main\r\n");
        Thread.sleep(1000); // The next receipt covers all messages of this pause.
      }
    } catch (IOException | InterruptedException e) {
      // The connection has ended, and the main thread reconnects.
    }
  }

  /** Writes text in one piece, so that no heartbeat lands inside a receipt. */
  private static void write(OutputStream out, String text) throws IOException {
    synchronized (out) {
      out.write(text.getBytes(UTF_8));
    }
  }

  /** Encodes a command as Redis does. Lengths are in bytes, and not in characters. */
  private static byte[] encodeCommand(String... words) {
    StringBuilder command = new StringBuilder("*" + words.length + "\r\n");
    for (String word : words) {
      command.append("$" + word.getBytes(UTF_8).length + "\r\n" + word + "\r\n");
    }
    return command.toString().getBytes(UTF_8);
  }

  private static String readLine(DataInputStream in) throws IOException {
    StringBuilder line = new StringBuilder();
    while (line.length() < 256) {
      char c = (char) in.readUnsignedByte();
      if (c == '\n') {
        return line.toString().trim();
      }
      line.append(c);
    }
    throw new IOException("line too long");
  }

  /** Decodes the contents of a JSON string. */
  private static String unescape(String json) {
    StringBuilder text = new StringBuilder();
    for (int i = 0; i < json.length(); i++) {
      char c = json.charAt(i);
      if (c == '\\') {
        c = json.charAt(++i);
        int control = "bfnrt".indexOf(c);
        if (control >= 0) {
          c = "\b\f\n\r\t".charAt(control);
        } else if (c == 'u') {
          c = (char) Integer.parseInt(json.substring(i + 1, i + 5), 16);
          i += 4;
        }
      }
      text.append(c);
    }
    return text.toString();
  }

  private static Thread startDaemon(Runnable work) {
    Thread thread = new Thread(work);
    thread.setDaemon(true);
    thread.start();
    return thread;
  }

  /** Pauses that double up to two minutes. They are random, so devices do not return at once. */
  private static final class Backoff {
    private long limitMillis;

    long nextMillis() {
      limitMillis = limitMillis == 0 ? 1000 : Math.min(2 * limitMillis, 120_000);
      return ThreadLocalRandom.current().nextLong(limitMillis / 2, limitMillis);
    }

    void reset() {
      limitMillis = 0;
    }
  }
}
