package registry.agent.autojoin;

import java.io.IOException;
import java.io.InputStream;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import javax.xml.parsers.ParserConfigurationException;
import javax.xml.parsers.SAXParserFactory;
import org.xml.sax.Attributes;
import org.xml.sax.SAXException;
import org.xml.sax.helpers.DefaultHandler;

/** One response of {@code DescribeInstances}. It can have megabytes, so it is parsed as a stream. */
final class Ec2Page extends DefaultHandler {
    private static final String ROOT = "/DescribeInstancesResponse";
    private static final String NEXT_TOKEN = ROOT + "/nextToken";

    final List<String> addresses = new ArrayList<>();
    Optional<String> nextToken = Optional.empty();

    private final String addressPath;
    private final StringBuilder text = new StringBuilder();
    private String path = "";

    private Ec2Page(String addressElement) {
        addressPath = ROOT + "/reservationSet/item/instancesSet/item/" + addressElement;
    }

    /**
     * Parses a response.
     *
     * @param addressElement the path from an instance's element to its addresses
     */
    static Ec2Page parse(InputStream body, String addressElement) throws IOException {
        var page = new Ec2Page(addressElement);
        try {
            SAXParserFactory factory = SAXParserFactory.newDefaultNSInstance();
            factory.setFeature("http://apache.org/xml/features/disallow-doctype-decl", true);
            factory.newSAXParser().parse(body, page);
        } catch (SAXException | ParserConfigurationException e) {
            throw new IOException("invalid XML response: " + e.getMessage(), e);
        }
        return page;
    }

    @Override
    public void startElement(String uri, String name, String qualifiedName, Attributes attributes) throws SAXException {
        path += "/" + name;
        if (!path.startsWith(ROOT)) {
            throw new SAXException("found " + path + ", expected " + ROOT);
        }
    }

    @Override
    public void characters(char[] characters, int start, int length) {
        if (path.equals(addressPath) || path.equals(NEXT_TOKEN)) {
            text.append(characters, start, length);
        }
    }

    @Override
    public void endElement(String uri, String name, String qualifiedName) {
        String value = text.toString().strip();
        if (path.equals(NEXT_TOKEN)) {
            nextToken = Optional.of(value);
        } else if (!value.isEmpty()) {
            addresses.add(value);
        }
        text.setLength(0);
        path = path.substring(0, path.lastIndexOf('/'));
    }
}
